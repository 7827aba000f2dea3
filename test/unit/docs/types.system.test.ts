/** The types that the package gives to authors of functions, where it is installed. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';

const ROOT = resolve(import.meta.dirname, '../../..');
const OPTIONS = {
  ...{ strict: true, noEmit: true, target: 'es2023', module: 'nodenext', types: ['node'] },
  ...{ exactOptionalPropertyTypes: true, skipLibCheck: false },
};

const ECHO = `
import type { Context, Handler } from 'baton';

export default ((request, env, ctx: Context) => {
  ctx.waitUntil(fetch(env['LOG'] ?? ''));
  const { socket, response } = ctx.upgradeWebSocket(request, { protocol: 'chat' });
  socket.onmessage = ({ data }) => socket.send(data);
  socket.onclose = ({ code }) => console.log(code);
  return response;
}) satisfies Handler;
`;

let project = '';
beforeEach(() => {
  project = mkdtempSync(join(tmpdir(), 'baton-types-'));
  mkdirSync(join(project, 'node_modules', '@types'), { recursive: true });
  symlinkSync(ROOT, join(project, 'node_modules', 'baton'));
  symlinkSync(join(ROOT, 'node_modules/@types/node'), join(project, 'node_modules/@types/node'));
  writeFileSync(join(project, 'package.json'), '{"type": "module"}');
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions: OPTIONS }));
});
afterEach(() => rmSync(project, { recursive: true, force: true }));

/**
 * The compiler's errors for a module. Checking the declarations takes most of its time, so only one test
 * does.
 */
function complaints(module: string, ...flags: string[]): string {
  writeFileSync(join(project, 'index.ts'), module);
  try {
    return execFileSync(join(ROOT, 'node_modules/.bin/tsc'), ['-p', project, ...flags], { encoding: 'utf8' });
  } catch (error) {
    return (error as { stdout: string }).stdout;
  }
}

it("the README's own handler compiles under strict", () => {
  const [, handler = ''] = /```ts\n(.*?)```/s.exec(readFileSync(join(ROOT, 'README.md'), 'utf8')) ?? [];
  expect(handler).toContain('satisfies Handler');
  expect(complaints(handler)).toBe('');
});

it('a function alone is a handler, and its context has what docs/reference/function-keys.md says', () => {
  expect(complaints(ECHO, '--skipLibCheck')).toBe('');
});

it('what the context has not is an error', () => {
  expect(complaints(ECHO.replace('ctx.waitUntil', 'ctx.waitFor'), '--skipLibCheck')).toContain(
    "Property 'waitFor' does not exist",
  );
});

it('a handler takes the type of its variables', () => {
  const module = `import { type Handler } from 'baton';
interface Variables { GREETING: string }
export default { fetch: (_request, env) => env.GREETING + env.OTHER } satisfies Handler<Variables>;`;
  expect(complaints(module, '--skipLibCheck').trim()).toMatch(/^[^\n]*'OTHER' does not exist[^\n]*$/);
});

it('Node can import the package, as an inline import of a type makes it do', () => {
  const flags = ['--input-type=module', '-e', "import {} from 'baton'"];
  expect(() => execFileSync(process.execPath, flags, { cwd: project })).not.toThrow();
});
