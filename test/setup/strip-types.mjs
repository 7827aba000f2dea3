/**
 * Lets Node import TypeScript in the logic tests, which costs a fraction of the CPU that Vite's module runner
 * needs. https://nodejs.org/api/module.html#customization-hooks
 */
import { readFileSync } from 'node:fs';
import module from 'node:module';
import { fileURLToPath } from 'node:url';

const require = module.createRequire(import.meta.url);

const OPTIONS = {
  swcrc: false,
  sourceMaps: 'inline',
  inlineSourcesContent: false,
  jsc: { target: 'esnext', parser: { syntax: 'typescript' }, transform: { verbatimModuleSyntax: true } },
};

/** Node would look up the real path and the package of each import. */
function resolve(specifier, context, next) {
  if (!/^\.\.?\/.*\.ts$/.test(specifier)) return next(specifier, context);
  return { url: new URL(specifier, context.parentURL).href, shortCircuit: true };
}

function load(url, context, next) {
  if (!/^file:.*\.ts(?:\?|$)/.test(url)) return next(url, context);
  const filename = fileURLToPath(url);
  const { code } = require('@swc/core').transformSync(readFileSync(filename, 'utf8'), {
    filename,
    ...OPTIONS,
  });
  return { format: 'module', source: code, shortCircuit: true };
}

module.registerHooks({ resolve, load });
