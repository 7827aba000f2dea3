/** The command line as scripts use it: names, flags, JSON, exit codes. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { example, MISTAKES } from './cli-mistakes.ts';
import { baton, http, TestCluster, until, VERSIONED } from './harness.ts';

interface SandboxRow {
  readonly id: string;
  readonly function: string;
  readonly worker: string;
  readonly pid: number;
  readonly state: string;
  readonly address: string;
}

interface Deployed {
  readonly uid: number;
  readonly urls: readonly string[];
  readonly tagUrls: readonly string[];
  readonly hostUrls: readonly string[];
}

interface EventRow {
  readonly kind: string;
  readonly function: string;
}

interface Times {
  readonly warm?: { readonly requests: number };
  readonly lastColdStart?: { readonly totalMs: number; readonly stagesMs: Readonly<Record<string, number>> };
}

describe('the command line', () => {
  const cluster = new TestCluster();
  const scratch = mkdtempSync(join(tmpdir(), 'baton-cli-'));

  beforeAll(async () => {
    await cluster.up();
  });
  afterAll(async () => {
    await cluster.close();
    rmSync(scratch, { recursive: true, force: true });
  });

  /** For tests that stop processes. */
  async function restoreCluster(): Promise<void> {
    await cluster.up();
    await cluster.reconstructed();
  }

  async function register(name: string, VERSION = ''): Promise<void> {
    const { digest: artifact, entry } = await cluster.upload(VERSIONED);
    const put = await cluster.put(name, { artifact, entry, env: { VERSION } }, 0, '?trial=false');
    expect(put.status, put.body).toBe(200);
  }

  it('is a program: npx and a linked command run it as it is built', () => {
    expect(() => accessSync(batonProgram(), constants.X_OK)).not.toThrow();
  });

  it('reads files of variables itself: Node would take them for its own', () => {
    const { stderr } = spawnSync(batonProgram(), ['deploy', example('hello.ts'), '--env-file', 'nowhere']);
    expect(String(stderr)).toMatch(/^baton: cannot read nowhere/);
  });

  it('up says what it started, and again on the same directory changes nothing', async () => {
    const { view } = cluster;
    expect(view.dir).toBe(cluster.dir);
    expect(readFileSync(join(cluster.dir, '.gitignore'), 'utf8')).toBe('*\n');
    expect([view.nats.length, view.replicas.length, view.dataPlanes.length, view.workers.length]).toEqual([
      1, 3, 2, 2,
    ]);
    for (const pid of cluster.pids()) expect(process.kill(pid, 0)).toBe(true);
    expect(await cluster.up()).toEqual(view);
  });

  it('functions reach each other at BATON_URL', async () => {
    const relay = join(scratch, 'relay.mjs');
    writeFileSync(
      relay,
      'export default (request, env) => fetch(`${env.BATON_URL}/function/called?name=you`);',
    );
    await cluster.json('deploy', example('hello.ts'), '--name', 'called');
    const { urls } = await cluster.json<Deployed>('deploy', relay);
    const { body } = await http(urls[0] ?? '');
    expect(JSON.parse(body)).toMatchObject({ message: 'hello, you' });
    await cluster.json('delete', 'relay', 'called');
  });

  it('deploy answers with name, uid, generation and urls; a second one keeps the settings, and changes what it says', async () => {
    const greeter = ['deploy', example('hello.ts'), '--name', 'greeter'];
    const settings = [
      '--env',
      'GREETING=good day',
      '--min',
      '1',
      '--max',
      '3',
      '--target',
      '10',
      '--timeout',
      '5000',
    ];
    const first = await cluster.json<Deployed>(...greeter, ...settings);
    expect(first).toMatchObject({ name: 'greeter', generation: 1, revision: 1 });
    expect(first.urls).toHaveLength(2);
    const { body } = await http(`${first.urls[0]}?name=you`);
    expect(JSON.parse(body)).toMatchObject({ message: 'good day, you' });
    const port = new URL(first.urls[0] ?? '').port;
    expect(first.hostUrls[0]).toBe(`http://greeter.baton.localhost:${port}`);
    const { uid } = first;
    const again = await cluster.json(...greeter, '--replica', 'r2');
    expect(again).toMatchObject({ uid, generation: 1, revision: 1, unchanged: true });
    const second = await cluster.json(...greeter, '--timeout', '6000');
    expect(second).toMatchObject({ uid, generation: 2, revision: 2, changes: ['timeoutMs'] });
    const { spec } = await cluster.json<{ spec: object }>('describe', 'greeter');
    expect(spec).toMatchObject({
      env: { GREETING: 'good day' },
      min: 1,
      max: 3,
      target: 10,
      timeoutMs: 6000,
    });
    const late = await cluster.baton(...greeter, '--max', '4', '--if-generation', '1');
    expect([late.code, late.stderr]).toEqual([1, expect.stringContaining('greeter is at generation 2')]);
    expect((await cluster.run(...greeter, '--if-generation', '0')).code).toBe(1);
  });

  it('a version is tried by itself, gets traffic, and gives it back; one that does not start changes nothing', async () => {
    const file = join(scratch, 'versions.mjs');
    const deploy = (version: number, ...flags: string[]): Promise<Deployed> => {
      writeFileSync(file, `export default () => 'version ${version}';`);
      return cluster.json<Deployed>('deploy', file, ...flags);
    };
    const { urls } = await deploy(1);
    const answer = async (address = 'versions'): Promise<string> =>
      (await http(urls[0]?.replace(/versions$/, address) ?? '')).body;
    const next = await deploy(2, '--traffic', '0', '--tag', 'next');
    expect(next).toMatchObject({ generation: 2, revision: 2, changes: ['artifact'], traffic: { 1: 100 } });
    expect(next.tagUrls).toEqual(urls.map((url) => `${url}--next`));
    expect([await answer(), await answer('versions--next'), await answer('versions--2')]).toEqual([
      'version 1',
      'version 2',
      'version 2',
    ]);
    const caller = cluster.view.dataPlanes[1]?.url ?? '';
    expect((await http(caller, { headers: { host: 'versions--next.baton.localhost' } })).body).toBe(
      'version 2',
    );
    expect((await cluster.run('invoke', 'versions--next')).stdout).toBe('version 2');

    await cluster.json('traffic', 'versions', '1=50', 'next=50');
    const seen = new Set<string>();
    await until('answers of both', async () => seen.add(await answer()).size === 2);
    expect(await cluster.json('traffic', 'versions', 'latest=100')).toMatchObject({ traffic: { 2: 100 } });
    expect(await answer()).toBe('version 2');
    expect(await cluster.json('rollback', 'versions')).toMatchObject({ generation: 5, traffic: { 1: 100 } });
    expect(await answer()).toBe('version 1');
    expect(await cluster.json('revisions', 'versions')).toMatchObject([
      { number: 1, traffic: 100, tags: [], changes: [] },
      { number: 2, traffic: 0, tags: ['next'], changes: ['artifact'] },
    ]);

    writeFileSync(file, `throw new Error('at load');`);
    const document = join(scratch, 'versions.yaml');
    writeFileSync(document, 'name: versions\npath: ./versions.mjs\n');
    const applied = await cluster.baton('apply', '-f', document);
    expect([applied.code, applied.stderr]).toEqual([1, expect.stringContaining('at load')]);
    expect(await answer()).toBe('version 1');
    expect(await cluster.json('describe', 'versions')).toMatchObject({ generation: 5, revision: 1 });
  }, 120_000);

  it('runs a program, captures its output, and shows it, also when its worker has started anew', async () => {
    onTestFinished(restoreCluster);
    await cluster.json('deploy', example('python'), '--name', 'python');
    const ran = await cluster.baton('invoke', 'python', '/where', '-d', 'posted');
    expect(JSON.parse(ran.stdout)).toMatchObject({ path: '/where', received: 'posted' });
    const hasLine = async (): Promise<boolean> =>
      (await cluster.run('logs', 'python')).stdout.includes('POST /where');
    await until('the line', hasLine);
    const workers = cluster.view.workers.map(({ id }) => id);
    await cluster.run('stop', ...workers);
    await cluster.start(...workers);
    await until('the line again', hasLine);
  });

  it('deploys a directory whose name has a dot beside the one whose name is its beginning', async () => {
    for (const name of ['api', 'api.v2']) {
      mkdirSync(join(scratch, name));
      writeFileSync(join(scratch, name, 'index.js'), `export default () => '${name}';`);
      await cluster.json('deploy', join(scratch, name));
    }
    expect((await cluster.run('invoke', 'api')).stdout).toBe('api');
    expect((await cluster.run('invoke', 'api-v2')).stdout).toBe('api.v2');
    await cluster.run('delete', 'api', 'api-v2');
  });

  it('describe says where the time of a cold start and of warm requests went', async () => {
    const { digest: artifact, entry } = await cluster.upload(
      `export default () => new Response('timed', { headers: { 'server-timing': 'own;dur=1' } });`,
    );
    const put = await cluster.put('timed', { artifact, entry }, 0, '?trial=false');
    expect(put.status, put.body).toBe(200);
    const url = `${cluster.view.dataPlanes[0]?.url}/function/timed`;
    const sentMs = performance.now();
    const cold = await http(url, { headers: { 'x-baton-timing': '1' } });
    expect(cold.body).toBe('timed');
    const tookMs = performance.now() - sentMs;
    const entries = 'queue placement command start travel dispatch function'.split(' ');
    expect(cold.headers['server-timing']).toMatch(
      new RegExp(`^own;dur=1, ${entries.map((name) => `${name};dur=[\\d.]+`).join(', ')}$`),
    );
    expect((await http(url)).headers['server-timing'], 'only for those who ask').toBe('own;dur=1');
    const times = await until('the times', async () => {
      const shown = await cluster.json<{ times?: Times }>('describe', 'timed');
      return shown.times?.warm && shown.times.lastColdStart && shown.times;
    });
    const { stagesMs = {}, totalMs = 0 } = times.lastColdStart ?? {};
    expect(Object.keys(stagesMs)).toEqual(['queue', 'placement', 'command', 'start', 'travel', 'dispatch']);
    expect(Object.values(stagesMs).reduce((sum, ms) => sum + ms)).toBeCloseTo(totalMs);
    expect(stagesMs['start']).toBeGreaterThan(0);
    expect(totalMs).toBeLessThan(tookMs);
    expect(times.warm).toMatchObject({ requests: 1 });
    expect((await cluster.run('describe', 'timed')).stdout).toMatch(/^ {2}last cold start: .* ms, .* ago$/m);
    const metrics = await http(`${cluster.view.dataPlanes[0]?.url}/metrics`);
    expect(metrics.body).toContain('baton_data_plane_cold_start_seconds_count{stage="start"}');
  });

  describe('with a function that runs', () => {
    // Events belong to a term, so the function starts after any change of leader.
    beforeAll(async () => {
      // On a busy machine the first leader ends its reconstruction before any worker has started. The next
      // one finds them all.
      await cluster.json('transfer-leadership');
      await cluster.reconstructed();
      await cluster.json('deploy', example('python'), '--name', 'py', '--no-trial');
      const { status, body } = await http(`${cluster.view.dataPlanes[0]?.url}/function/py`);
      if (status !== 200) throw new Error(`py does not run: ${body}`);
    });

    it('follows logs until it is interrupted', async () => {
      const follower = spawn(process.execPath, [
        '--no-warnings',
        batonProgram(),
        'logs',
        '-f',
        'py',
        '--dir',
        cluster.dir,
      ]);
      let seen = '';
      follower.stdout.on('data', (chunk: Buffer) => (seen += chunk.toString()));
      await cluster.run('invoke', 'py', '/followed');
      await until('the followed line', () => seen.includes('GET /followed'));
      follower.kill('SIGINT');
      const [code] = (await once(follower, 'exit')) as [number];
      expect(code).toBe(0);
    });

    it('get sandboxes lists what runs where', async () => {
      const rows = await cluster.json<SandboxRow[]>('get', 'sandboxes');
      const row = rows.find((candidate) => candidate.function === 'py');
      expect(Object.keys(row ?? {})).toEqual(
        expect.arrayContaining(['id', 'function', 'worker', 'pid', 'state', 'address']),
      );
      expect(row).toMatchObject({
        state: 'ready',
        address: expect.stringMatching(/^tcp:[\d.]+:\d+$/) as string,
      });
      expect(process.kill(row?.pid ?? 0, 0)).toBe(true);
      for (const kind of ['functions', 'workers', 'data-planes', 'replicas']) {
        const { stdout } = await cluster.run('get', kind, '--json');
        expect((JSON.parse(stdout) as unknown[]).length).toBeGreaterThan(0);
        expect(stdout, 'nothing of the wire’s own').not.toContain('_unknownFields');
      }
    });

    it('describe says why a function has its scale, and what happened to a worker and a sandbox', async () => {
      const fn = await cluster.json<{ scale: { decision: { rule: string }; change: { to: number } } }>(
        'describe',
        'py',
      );
      expect(fn.scale).toMatchObject({
        decision: { rule: expect.stringMatching(/^(idle|stable|panic)$/) as string },
        change: { to: expect.any(Number) as number, why: expect.any(String) as string },
      });
      expect((await cluster.run('describe', 'function', 'py')).stdout).toMatch(/^ {2}decided by: .* ago$/m);
      const worker = await cluster.json<{ events: object[]; runs: object[] }>('describe', 'worker', 'w1');
      expect(worker.events).toContainEqual(
        expect.objectContaining({ event: 'worker-joined', subject: 'w1' }),
      );
      const rows = await cluster.json<SandboxRow[]>('get', 'sandboxes');
      const row = rows.find((candidate) => candidate.function === 'py');
      const sandbox = await cluster.json<{ events: object[] }>('describe', 'sandbox', row?.id ?? '');
      expect(sandbox.events).toContainEqual(expect.objectContaining({ event: 'placed', subject: row?.id }));
    });

    it('status has the keys that scripts read', async () => {
      const status = await until('reports of all processes', async () => {
        const found = await cluster.status();
        const isApplied = new Set(found.replicas.map(({ stateHash }) => stateHash)).size === 1;
        const isReported = found.dataPlanes.every(({ endpointSeq }) => endpointSeq > 0);
        return found.reconstruction?.phase === 'reconciled' && isApplied && isReported && found;
      });
      expect(status.leader).toMatch(/^r[123]$/);
      expect(new Set(status.replicas.map(({ stateHash }) => stateHash)).size).toBe(1);
      expect(new Set(status.replicas.map(({ pid }) => pid))).toEqual(
        new Set(cluster.view.replicas.map(({ pid }) => pid)),
      );
      expect(status.workers.map(({ sandboxes }) => typeof sandboxes)).toEqual(['number', 'number']);
      expect(status.functions.find(({ name }) => name === 'py')).toMatchObject({ ready: 1, desired: 1 });
      expect(status.dataPlanes.every(({ endpointSeq, pid }) => endpointSeq > 0 && pid > 0)).toBe(true);
      expect(status.reconstruction).toMatchObject({
        phase: 'reconciled',
        cause: expect.stringMatching(/^(advisory|probe|will|timeout|transfer)$/) as string,
        knownWorkers: 2,
        reportedWorkers: 2,
        firstWorkerMs: expect.any(Number) as number,
        allReportedMs: expect.any(Number) as number,
        reconciledMs: expect.any(Number) as number,
      });
      const { stdout } = await cluster.run('status');
      expect(stdout).toMatch(
        /^term \d+ for \d+ s \(.*\): first worker after \d+ ms, 2 of 2 reported after \d+ ms, /m,
      );
    });

    it('events are chosen by kind, function and number, and followed until it is interrupted', async () => {
      const placed = await cluster.json<EventRow[]>('events', '--kind', 'placed,scaled', '--function', 'py');
      expect(new Set(placed.map(({ kind }) => kind))).toEqual(new Set(['placed', 'scaled']));
      expect(new Set(placed.map((row) => row.function))).toEqual(new Set(['py']));
      expect(await cluster.json<EventRow[]>('events', '-n', '1')).toHaveLength(1);
      const follower = spawn(process.execPath, [
        ...['--no-warnings', batonProgram(), 'events', '-f', '-n', '0', '--json', '--kind', 'registered'],
        ...['--dir', cluster.dir],
      ]);
      let seen = '';
      follower.stdout.on('data', (chunk: Buffer) => (seen += chunk.toString()));
      const names = (): string[] =>
        seen.split('\n').flatMap((line) => (line === '' ? [] : [(JSON.parse(line) as EventRow).function]));
      let version = 0;
      await until('a followed event', async () => {
        await cluster.json(
          'deploy',
          example('hello.ts'),
          '--name',
          'followed',
          '--env',
          `VERSION=${++version}`,
        );
        return names().includes('followed');
      });
      expect(new Set(names()), 'nothing of before').toEqual(new Set(['followed']));
      follower.kill('SIGINT');
      const [code] = (await once(follower, 'exit')) as [number];
      expect(code).toBe(0);
    });

    it('completes names, and is silent where there is no cluster', async () => {
      const { stdout } = await cluster.baton('completion', 'bash');
      expect(stdout).toContain('complete -F _baton baton');
      expect((await cluster.baton('complete-names', 'functions')).stdout.split('\n')).toContain('py');
      // In the order in which the leader heard them.
      const workers = (await cluster.baton('complete-names', 'workers')).stdout;
      expect(workers.trimEnd().split('\n').toSorted()).toEqual(['w1', 'w2']);
      expect((await cluster.baton('complete-names', 'processes')).stdout.split('\n')).toContain('n1');
      expect(await baton('complete-names', 'functions', '--dir', join(scratch, 'nowhere'))).toEqual({
        code: 0,
        stdout: '',
        stderr: '',
      });
    });
  });

  it('deploy sets keys inside of others: labels, whose names have dots and whose values are text, and resources', async () => {
    const labels = ['--set', 'selector.example.com/disk=ssd', '--set', 'selector.gen=4'];
    const asked = [...labels, '--set', 'resources.memoryMiB=128', '--set', 'placement=bin-packing'];
    await cluster.json('deploy', example('hello.ts'), '--name', 'choosy', '--no-trial', ...asked);
    expect(await cluster.json('describe', 'choosy')).toMatchObject({
      spec: {
        selector: { 'example.com/disk': 'ssd', gen: '4' },
        resources: { cpuMillis: 50, memoryMiB: 128 },
        placement: 'bin-packing',
      },
    });
    await cluster.run('delete', 'choosy');
  });

  it('apply takes several documents, whole or not at all', async () => {
    writeFileSync(join(scratch, 'two.mjs'), `export default () => 'applied';`);
    const file = join(scratch, 'functions.yaml');
    writeFileSync(
      file,
      `kind: Function\nname: one\npath: ./two.mjs\n---\nname: two\npath: ./two.mjs\nmax: 2\n`,
    );
    expect(await cluster.json<unknown[]>('apply', '-f', file)).toMatchObject([
      { name: 'one' },
      { name: 'two' },
    ]);
    const { body } = await http(`${cluster.view.dataPlanes[0]?.url}/function/two`);
    expect(body).toBe('applied');
    writeFileSync(file, `name: three\npath: ./two.mjs\n---\nname: four\npath: ./two.mjs\nmaximum: 2\n`);
    const ran = await cluster.run('apply', '-f', file);
    expect([ran.code, ran.stderr]).toEqual([1, expect.stringContaining('document 2: maximum: no such key')]);
    expect((await cluster.run('describe', 'three')).code).toBe(1);
  });

  it('what get shows as YAML can be applied again', async () => {
    writeFileSync(join(scratch, 'again.mjs'), `export default () => 'again';`);
    const file = join(scratch, 'again.yaml');
    writeFileSync(file, 'name: again\npath: ./again.mjs\nmax: 2\n');
    await cluster.json('apply', '-f', file);
    const shown = await cluster.run('describe', 'again', '-o', 'json');
    const { spec } = JSON.parse(shown.stdout) as { spec: object };
    writeFileSync(file, JSON.stringify(spec));
    expect(await cluster.json<unknown[]>('apply', '-f', file)).toMatchObject([
      { name: 'again', generation: 1, unchanged: true },
    ]);
  });

  it('transfer-leadership hands over, and a graceful stop of the leader too', async () => {
    onTestFinished(restoreCluster);
    const before = (await cluster.status()).leader;
    const to = cluster.view.replicas.find(({ id }) => id !== before)?.id ?? '';
    expect(await cluster.json('transfer-leadership', to)).toMatchObject({ leader: to });
    await cluster.run('stop', to);
    await until('another leader', async () => ![to, ''].includes((await cluster.status()).leader));
  });

  it('forget takes a stopped worker off the list, until it returns', async () => {
    onTestFinished(restoreCluster);
    const states = async (): Promise<string[]> =>
      (await cluster.json<{ id: string; state: string }[]>('get', 'workers'))
        .filter(({ id }) => id === 'w2')
        .map(({ state }) => state);
    await until('w2', async () => (await states()).includes('alive'));
    expect((await cluster.run('forget', 'w2')).stderr).toContain('w2 is running');
    expect((await cluster.run('forget', 'w9')).stderr).toContain('no worker or data plane "w9"');
    await cluster.run('stop', 'w2');
    await until('its death', async () => (await states()).includes('dead'));
    await cluster.json('forget', 'w2');
    expect(await states()).toEqual([]);
    await restoreCluster();
    await until('its return', async () => (await states()).includes('alive'));
  });

  it('delete takes functions away, and their sandboxes', async () => {
    for (const name of ['first', 'second']) {
      await register(name);
      expect((await http(`${cluster.view.dataPlanes[1]?.url}/function/${name}`)).status).toBe(200);
    }
    await cluster.json('delete', 'first', 'second');
    const { status } = await http(`${cluster.view.dataPlanes[1]?.url}/function/first`);
    expect(status).toBe(404);
    await until(
      'no sandboxes',
      async () =>
        !(await cluster.json<SandboxRow[]>('get', 'sandboxes')).some(({ function: fn }) => fn === 'second'),
    );
  });

  describe('with a function that has two revisions', () => {
    beforeAll(async () => {
      for (const version of ['1', '2']) await register('revised', version);
    });

    it.each(MISTAKES)('says what is wrong with %s in one line', async (_what, code, args, message) => {
      const ran = await cluster.run(...args);
      expect(ran.code).toBe(code);
      expect(ran.stderr.trim().split('\n')).toHaveLength(1);
      expect(ran.stderr).toMatch(message);
    });
  });

  it('a module without a handler, and one that throws, are told with their own stack', async () => {
    writeFileSync(join(scratch, 'none.mjs'), 'export const nothing = 1;');
    const none = await cluster.run('deploy', join(scratch, 'none.mjs'));
    expect([none.code, none.stderr]).toEqual([1, expect.stringContaining('exports no handler')]);
    writeFileSync(join(scratch, 'thrower.mjs'), `function deep() { throw new Error('at load'); }\ndeep();`);
    const thrower = await cluster.baton('deploy', join(scratch, 'thrower.mjs'));
    expect([thrower.code, thrower.stderr]).toEqual([1, expect.stringMatching(/at load[\s\S]*at deep/)]);
  });
});
