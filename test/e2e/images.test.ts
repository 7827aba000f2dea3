/** Container images from a registry that the test starts, as people deploy them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { missingForImages, startRegistry, type Registry } from '../integration/images/registry.ts';
import { tryJails } from '../../src/sandbox/jail/checks/trial.ts';
import { imageArchitecture } from '../../src/images/image-name.ts';
import { writeImage } from '../fixtures/container-image.ts';
import { assertTerminal, assertUnchangedBytes } from './attached.ts';
import { baton, http, TestCluster, type Ran } from './harness.ts';

/** Empty: images run here. */
async function whyNot(): Promise<string> {
  const missing = missingForImages();
  if (missing !== '') return missing;
  const failed = (await tryJails('crun')).find(({ error }) => error !== undefined);
  return failed === undefined ? '' : `no jails here: ${failed.name}`;
}

const missing = await whyNot();

interface Described {
  readonly revision: number;
  readonly origin: string;
  readonly spec: { readonly image: string; readonly command: readonly string[] };
}

/** Only a slow pull prints its progress. */
const withoutProgress = (stderr: string): string =>
  stderr.replaceAll(/^(?:\S+: (?:pulling|it stops when idle,)|cluster|deployed in) .*\n/gm, '');

describe.skipIf(missing !== '')(`an image${missing && `: ${missing}`}`, () => {
  const cluster = new TestCluster();
  const directory = mkdtempSync(join(tmpdir(), 'baton-auth-'));
  let registry: Registry;
  let guarded: Registry;

  /** As `skopeo login` writes them. */
  const logIn = (password: string): void => {
    const auth = Buffer.from(`me:${password}`).toString('base64');
    writeFileSync(join(directory, 'auth.json'), JSON.stringify({ auths: { [guarded.address]: { auth } } }));
  };
  const described = (): Promise<Described> => cluster.json<Described>('describe', 'function', 'app');
  const refusal = async (image: string): Promise<string> =>
    withoutProgress((await cluster.run('deploy', '--image', image)).stderr).replaceAll(
      /127\.0\.0\.1:\d+/g,
      'HOST',
    );

  beforeAll(async () => {
    [registry, guarded] = await Promise.all([startRegistry(), startRegistry({ isPrivate: true })]);
    vi.stubEnv('REGISTRY_AUTH_FILE', join(directory, 'auth.json'));
    logIn('secret');
    await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '1');
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await Promise.all([cluster.close(), registry.close(), guarded.close()]);
    rmSync(directory, { recursive: true });
  });

  it('of OpenFaaS starts only when the function behind its watchdog listens', async () => {
    const upstream = `socket(my $s, 2, 1, 0); bind($s, pack('Sna4x8', 2, 5000, "\\x7f\\0\\0\\1")); listen($s, 1); sleep`;
    const deploy = async (name: string, child: string): Promise<Ran> => {
      const Cmd = ['-e', `if (!fork) { sleep 1; ${child}; exit } do "/srv/server.pl"`];
      const Env = ['mode=http', 'fprocess=index', 'upstream_url=http://127.0.0.1:5000'];
      await registry.push(`${name}:1`, { config: { Cmd, Env } });
      const timeout = child === '' ? '2s' : '30s';
      return cluster.run('deploy', '--image', `${registry.address}/${name}:1`, '--start-timeout', timeout);
    };
    expect((await deploy('faas-late', '')).stderr).toContain('did not open port 5000 of its upstream_url');
    expect((await deploy('faas', upstream)).code).toBe(0);
    await cluster.run('delete', 'faas');
  });

  it('for AWS Lambda is named as that, without its emulator’s port', async () => {
    const Cmd = ['-e', '$ENV{PORT} = 8080; do "/srv/server.pl"', 'aws-lambda-rie'];
    await registry.push('rie:1', { config: { Cmd } });
    const { stderr } = await cluster.run(
      'deploy',
      '--image',
      `${registry.address}/rie:1`,
      '--start-timeout',
      '1s',
    );
    expect(stderr).toContain('an image for AWS Lambda');
    expect(stderr).not.toContain('8080');
  });

  it('whose command is a line of the shell gives its server SIGTERM and time to finish', async () => {
    const server = `perl -e '$SIG{TERM} = sub { select(undef, undef, undef, 0.3); print "finished\\n"; exit }; do "/srv/server.pl"'`;
    const config = {
      Entrypoint: [],
      Cmd: ['/bin/sh', '-c', 'true && /bin/sh -c "$LINE"; true'],
      Env: [`LINE=${server}; true`],
    };
    await registry.push('team/shell:1', { programs: ['/bin/sh'], config });
    for (const release of ['RELEASE=1', 'RELEASE=2'])
      await cluster.json('deploy', '--image', `${registry.address}/team/shell:1`, '--env', release);
    const logs = async (): Promise<string> => (await cluster.run('logs', 'shell')).stdout;
    await expect.poll(logs, { timeout: 20_000, interval: 200 }).toContain('finished');
  });

  it('runs commands in place of its ENTRYPOINT, and opens its shell at a terminal', async () => {
    await registry.push('console:1', {
      programs: ['/bin/sh', '/usr/bin/stty', '/usr/bin/sleep'],
      config: { Env: ['PATH=/usr/bin:/bin'] },
    });
    await cluster.json('deploy', '--image', `${registry.address}/console:1`, '--no-trial');
    const run = ['run', 'console', '--dir', cluster.dir];
    await Promise.all([assertUnchangedBytes(run), assertTerminal(run)]);
  });

  it('without a shell runs a plain release command and a program, and refuses a line that needs one', async () => {
    await registry.push('bare:1', {});
    const image = ['--image', `${registry.address}/bare:1`];
    const deployed = await cluster.run('deploy', ...image, '--set', 'release=perl -v');
    expect(deployed).toMatchObject({ code: 0, stderr: expect.stringContaining('This is perl') });
    const run = ['run', 'bare', '--dir', cluster.dir];
    const [refused] = await Promise.all([baton(...run, '--', 'echo "$FROM"'), assertUnchangedBytes(run)]);
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('the image has no /bin/sh') });
  });

  it('is what its tag meant at the deployment, until the next one', async () => {
    const image = `${registry.address}/team/app`;
    const says = async (): Promise<string> => (await cluster.run('invoke', 'app')).stdout;
    const first = await registry.push('team/app:1', { says: 'one' });
    const { stderr } = await cluster.run('deploy', '--image', `${image}:1`);
    expect(withoutProgress(stderr)).toBe(`app: ${image}:1 is ${first.slice(0, 12)}\n`);
    const second = await registry.push('team/app:1', { says: 'two' });
    expect(await described()).toMatchObject({
      revision: 1,
      origin: `${image}:1`,
      spec: { image: `${image}@sha256:${first}` },
    });
    expect(await says()).toBe('one');
    const command = ['/usr/bin/perl', '/srv/server.pl'];
    await cluster.run('deploy', '--image', `${image}:1`, '--', ...command);
    expect(await described()).toMatchObject({ spec: { image: `${image}@sha256:${second}`, command } });
    expect(await says()).toBe('two');
    await cluster.run('rollback', 'app');
    expect(await says()).toBe('one');
  });

  it('may listen on the port that it exposes, lack a /tmp, and have layers of zstd', async () => {
    const script = 'mkdir "/tmp/own" or die; $ENV{PORT} = 80; do "/srv/server.pl"';
    const config = { ExposedPorts: { '80/tcp': {} }, User: 'web', Cmd: ['-e', script] };
    await registry.push('web:1', { says: 'exposed', config }, 'zstd');
    expect(await cluster.run('deploy', '--image', `${registry.address}/web:1`)).toMatchObject({ code: 0 });
    expect((await cluster.run('invoke', 'web')).stdout).toBe('exposed');
  });

  it('may have a fixed port, even on loopback, and arguments for its entrypoint', async () => {
    // The image has no Perl modules.
    const script = `socket(my $server, 2, 1, 0) or die; bind($server, pack('SnC4x8', 2, 8080, 127, 0, 0, 1)) or die;
      listen($server, 128) or die; my $body = join(' ', @ARGV);
      while (accept(my $caller, $server)) {
        my $head = '';
        while ($head !~ /\\r\\n\\r\\n/) { sysread($caller, $head, 4096, length $head) or last }
        syswrite($caller, "HTTP/1.1 200 OK\\r\\nconnection: close\\r\\ncontent-length: " . length($body) . "\\r\\n\\r\\n$body");
        close($caller);
      }`;
    await registry.push('fixed:1', { config: { Entrypoint: ['perl', '-e', script, '--'], Cmd: ['unused'] } });
    const deploy = ['deploy', '--image', `${registry.address}/fixed:1`];
    await cluster.run(...deploy, '--port', '8080', '--arg', 'one', '--arg', '--two');
    expect((await cluster.run('invoke', 'fixed')).stdout).toBe('one --two');
    await cluster.run(...deploy, '--set', 'port-', '--env', 'PORT=8080', '--', '--host', '$HOST');
    expect((await cluster.run('invoke', 'fixed')).stdout).toBe('--host 0.0.0.0');
  });

  it('that exposes another port than its PORT is served on $PORT, with a warning', async () => {
    const config = { ExposedPorts: { '80/tcp': {} }, Env: ['PATH=/usr/bin', 'PORT=3000'] };
    await registry.push('unsure:1', { says: 'assigned', config });
    const { stderr } = await cluster.run('deploy', '--image', `${registry.address}/unsure:1`);
    expect(stderr).toContain('unsure: warning: the image exposes 80 but sets PORT=3000');
    expect((await cluster.run('invoke', 'unsure')).stdout).toBe('assigned');
  });

  it.each([
    [['--scratch', '700Mi'], '700'],
    [['--set', 'scratch-', '--set', 'memoryLimit=4Gi'], '2048'],
  ])('has the scratch space that %j gives it', async (flags, sizeMiB) => {
    const script = `my $buffer = "\\0" x 120; my $path = '/tmp'; syscall(${process.arch === 'x64' ? 137 : 43}, $path, $buffer) == 0 or die;
      my (undef, $size, $blocks) = unpack('q3', $buffer); open(my $says, '>', '/srv/says') or die;
      print {$says} $size * $blocks / 2**20; close $says; do "/srv/server.pl"`;
    await registry.push('roomy:1', { config: { Cmd: ['-e', script] } });
    await cluster.run('deploy', '--image', `${registry.address}/roomy:1`, ...flags);
    expect((await cluster.run('invoke', 'roomy')).stdout).toBe(sizeMiB);
  });

  it('finds its memory limit where runtimes look for it, and cannot change it', async () => {
    const script = `my ($file) = grep { -e } map { "/sys/fs/cgroup/$_" } 'memory.max', 'memory/memory.limit_in_bytes';
      open(my $limit, '<', $file) or die; open(my $says, '>', '/srv/says') or die;
      print {$says} readline($limit) / 2**20, open(my $change, '>', $file) ? ' writable' : ''; close $says; do "/srv/server.pl"`;
    await registry.push('sized:1', { config: { Cmd: ['-e', script] } });
    await cluster.run('deploy', '--image', `${registry.address}/sized:1`, '--set', 'memoryLimitMiB=200');
    expect((await cluster.run('invoke', 'sized')).stdout).toBe('225');
  });

  it('lets root change the files of other users and /etc/hosts, and become another user; or runs as `user`', async () => {
    const script = `if ($< == 0) {
        open(my $file, '>>', $_) or die "$_: $!" for '/srv/says', '/etc/hosts';
        $< = $> = 1000;
        exec $^X, '/srv/server.pl';
      }
      do "/srv/server.pl"`;
    await registry.push('steps:1', { owner: 70_000, config: { Cmd: ['-e', script] } });
    const idWith = async (...flags: readonly string[]): Promise<string> => {
      await cluster.run('deploy', '--image', `${registry.address}/steps:1`, ...flags);
      return (await http(`${cluster.view.dataPlanes[0]?.url}/function/steps/id`)).body;
    };
    expect(await idWith()).toMatch(/^1000 0/);
    expect(await idWith('--user', '70000:extra')).toMatch(/^70000 1002/);
  });

  it('names the ENTRYPOINT that a failing command has replaced', async () => {
    await registry.push('replaced:1');
    const { stderr } = await cluster.run(
      'deploy',
      '--image',
      `${registry.address}/replaced:1`,
      '--',
      'serve',
    );
    expect(stderr).toContain('the command replaces the image’s ENTRYPOINT ["/usr/bin/perl"]');
  });

  it('can stand in a file', async () => {
    const digest = await registry.push('shop:2');
    const file = join(directory, 'shop.yaml');
    writeFileSync(file, `image: ${registry.address}/shop:2\negress: none\n`);
    const applied = await cluster.run('apply', '-f', file);
    expect(applied).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('shop, generation 1') as string,
    });
    const { spec } = await cluster.json<Described>('describe', 'function', 'shop');
    expect(spec).toMatchObject({ image: `${registry.address}/shop@sha256:${digest}`, egress: 'none' });
  });

  it('can lie in a directory or an archive, and the same one changes nothing', async () => {
    const layout = join(directory, 'layout');
    await writeImage(layout);
    const deploy = (): Promise<Ran> => cluster.run('deploy', '--image', `oci:${layout}`, '--name', 'local');
    expect((await deploy()).stdout).toContain('local, generation 1');
    expect((await deploy()).stdout).toContain('local, unchanged');
    expect(await refusal(`docker-archive:${layout}/index.json`)).toMatch(
      /: cannot read the image: .* — write oci:DIRECTORY/,
    );
  });

  it('that a worker cannot start is refused with the worker’s advice', async () => {
    await registry.push('unknown:1', { config: { User: 'app' } });
    expect(await refusal(`${registry.address}/unknown:1`)).toContain(
      'the image runs as app, and has no such user; set USER in its Dockerfile to a number',
    );
  });

  it('that cannot be had is refused in one line with what to do', async () => {
    await registry.push('app:other', { architecture: 's390x' });
    await registry.push('app:windows', { os: 'windows' });
    await guarded.push('app:1');
    expect(await refusal(`${registry.address}/app:windows`)).toBe(
      'baton: HOST/app:windows: built for windows, not for linux — build it for Linux\n',
    );
    expect(await refusal(`${registry.address}/app:none`)).toBe(
      'baton: HOST/app:none: there is no such image — skopeo list-tags docker://HOST/app lists the tags\n',
    );
    expect(await refusal(`${registry.address}/app:other`)).toBe(
      `baton: HOST/app:other: built for s390x, not for ${imageArchitecture(process.arch)} — build it for the workers’ architecture, or select that with --platform\n`,
    );
    logIn('wrong');
    expect(await refusal(`${guarded.address}/app:1`)).toBe(
      'baton: HOST/app:1: the registry denied access — log in with skopeo login HOST --tls-verify=false, or correct the image name\n',
    );
    logIn('secret');
    expect(
      (await cluster.run('deploy', '--image', `${guarded.address}/app:1`, '--name', 'private')).code,
    ).toBe(0);
  });
});
