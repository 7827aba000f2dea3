/** Canaries whose only callers are a few browsers, which use both data planes of a simulated cluster. */
import { expect, it } from 'vitest';
import { headerOf } from '../../src/data-plane/http/headers.ts';
import { CanaryRun } from './canaries.ts';

const scriptOf = (build: number): string => `/_app/immutable/${build}.js`;

class Browser {
  cookie = '';
  readonly #run: CanaryRun;

  constructor(run: CanaryRun) {
    this.#run = run;
  }

  async get(path: string, destination = 'script'): Promise<number> {
    const { cluster } = this.#run;
    const headers = { cookie: this.cookie, 'sec-fetch-dest': destination };
    const response = await cluster.send(`/function/shop${path}`, { headers });
    this.cookie = headerOf(response.headers, 'set-cookie')?.split(';')[0] ?? this.cookie;
    return response.status;
  }

  /** @returns the statuses of the page's scripts */
  async load(script: (build: number) => string = scriptOf): Promise<number[]> {
    const build = (await this.get('/', 'document')) - 200;
    return Promise.all([1, 2, 3].map(() => this.get(script(build))));
  }
}

/** A page's status names its build. @param hasFile default: each revision has only its own script */
function shop(seed: number, hasFile = (revision: number, path: string) => path === scriptOf(revision)) {
  const run = new CanaryRun(seed, {});
  run.hasTraffic = false;
  run.cluster.world.sandboxes.script = (_name, { target }, revision) => {
    if (target === '/') return { status: 200 + revision };
    return { status: hasFile(revision, target) ? 200 : 404 };
  };
  return { run, browsers: [1, 2, 3].map(() => new Browser(run)) };
}

/**
 * Repeats a round of requests.
 * @returns the canary's result, and the statuses of the rounds that ended before it
 */
async function untilVerdict(run: CanaryRun, round: () => Promise<number[]>[]) {
  const statuses = new Set<number>();
  for (let count = 0; count < 400; count++) {
    const got = await Promise.all(round());
    const state = (await run.read()).canary?.state;
    if (state !== 'running') return { state, statuses: [...statuses] };
    for (const status of got.flat()) statuses.add(status);
    await run.cluster.sleep(200);
  }
  throw new Error(`no verdict: ${(await run.read()).canary?.reason}`);
}

it('a canary completes with whole pages, although its visitors all begin on the baseline', async () => {
  const { run, browsers } = shop(1);
  for (const [id, browser] of browsers.entries()) browser.cookie = `baton-revision-shop=1.0.${id}`;
  await run.run(async () => {
    const result = await untilVerdict(run, () => browsers.map((one) => one.load()));
    expect(result).toEqual({ state: 'completed', statuses: [200] });
  });
});

it('pages from before the split get their files, which do not count against the canary', async () => {
  const { run, browsers } = shop(2);
  const openPage = () => Promise.all(Array.from({ length: 10 }, () => new Browser(run).get(scriptOf(1))));
  await run.run(async () => {
    const result = await untilVerdict(run, () => [openPage(), ...browsers.map((one) => one.load())]);
    expect(result).toEqual({ state: 'completed', statuses: [200] });
  });
});

it('one visitor’s 404s do not stop a canary', async () => {
  const { run, browsers } = shop(3);
  const noisy = new Browser(run);
  noisy.cookie = 'baton-revision-shop=2.30.abc';
  const noise = () => Promise.all(['/a', '/b', '/c.js', '/d.js'].map((path) => noisy.get(path)));
  await run.run(async () => {
    const { state } = await untilVerdict(run, () => [noise(), ...browsers.map((one) => one.load())]);
    expect(state).toBe('completed');
  });
});

it.each([
  ['no revision has', scriptOf],
  ['the baseline serves in its place', () => scriptOf(1)],
])('a canary is rolled back if it lacks files that %s', async (_which, script) => {
  const { run, browsers } = shop(4, (revision, path) => revision === 1 && path === scriptOf(1));
  await run.run(async () => {
    const { state } = await untilVerdict(run, () => browsers.map((one) => one.load(script)));
    expect(state).toBe('rolled-back');
  });
});

it('a rollback moves a visitor at once', async () => {
  const { run } = shop(5);
  const browser = new Browser(run);
  browser.cookie = 'baton-revision-shop=2.30.abc';
  await run.run(async () => {
    expect(await browser.get('/', 'empty')).toBe(202);
    await run.cluster.api('rollbackFunction', { name: 'shop', requestId: '0-rollback' });
    expect([await browser.get('/', 'empty'), await browser.get('/', 'document')]).toEqual([201, 201]);
  });
});
