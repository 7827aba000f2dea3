/**
 * `baton generate`: static configuration files for containers and hosts
 * (docs/operate/other-installations.md).
 */
import type * as Generator from '../../../hosting/deployment/generate.ts';
import { collect } from '../../arguments/flags.ts';
import type { UserCommand } from '../../user-command.ts';

const HELP = `
The files hold the secrets of a cluster, so they are never replaced by new ones.
Only baton generate kubernetes can be repeated: it changes what its flags name.
Commands that change one directory wait for each other.

Examples:
  baton generate compose --isolation jail --workers 4
  baton generate kubernetes --image registry.example.com/baton:0.13.0 --isolation jail
  baton generate kubernetes --workers 128 --set worker.labels.disk=ssd
  baton generate hosts a.example b.example c.example
  baton generate renew --out .baton/compose
`;

const EXISTING = 'the generated directory (default: the working directory)';

type Flags = Generator.SiteFlags & { readonly new?: boolean };
type Work = (
  generator: typeof Generator,
  flags: Flags,
  words: readonly string[],
) => Promise<Generator.Generated>;

export function addGenerateCommands(program: UserCommand): void {
  const generate = program
    .command('generate')
    .description('generate configuration files, secrets and certificates for containers or hosts')
    .addHelpText('afterAll', HELP);
  const add = (name: string, description: string, work: Work): UserCommand => {
    const command = generate.command(name).description(description);
    return command.runs(async (context) => {
      const generator = await import('../../../hosting/deployment/generate.ts');
      const generated = await work(generator, command.opts<Flags>(), command.args);
      context.value(generated, () => generator.generatedText(generated));
    });
  };
  withSiteOptions(
    add('compose', 'generate the files for deploy/compose.yaml', (it, flags) =>
      it.generateSite('compose', [], flags),
    ),
    'required for a new directory',
  )
    .option('--data-planes <n>', 'number of data planes (default: 2)')
    .option('--workers <n>', 'number of workers (default: 2)');
  withSiteOptions(
    add('kubernetes', 'generate or update a directory for kubectl apply -k', (it, flags) =>
      it.generateSite('kubernetes', [], flags),
    ),
    'required for a new directory',
  )
    .option('--image <name>', 'the image of all containers, built from deploy/Containerfile')
    .option('--url <url>', 'base URL for callers (default: https://127.0.0.1:8080, a forwarded port)')
    .option('--one-node', 'let the replicas share a node, as with kind or minikube')
    .option('--data-planes <n>', 'most data planes that kubectl scale can start (default: 16)')
    .option('--workers <n>', 'most workers that kubectl scale can start (default: 64)')
    .option('--set <set.key=value>', 'change a configuration key of all pods of a set; repeatable', collect);
  withSiteOptions(
    add('hosts', 'generate a directory for each host, for the units in deploy/systemd', (it, flags, hosts) =>
      it.generateSite('hosts', hosts, flags),
    ),
    'default: jail',
  )
    .argument('<host...>', 'names or IP addresses; each host runs a data plane and a worker')
    .option('--replicas <n>', 'the first 3 or 5 hosts also run a replica and a NATS server (default: 3)');
  add('renew', 'renew all certificates with the same cluster CA', (it, { out }) =>
    it.generateRenewal(out),
  ).option('--out <dir>', EXISTING);
  add('client', 'issue another client certificate for the API', (it, { out }, [name = '']) =>
    it.generateClient(name, out),
  )
    .argument('<name>', 'name of the client; its files go to clients/NAME')
    .option('--out <dir>', EXISTING);
  add('key', 'create the key for secrets, and its copies for the replicas', (it, flags) =>
    it.generateKey(flags.new === true, flags.out),
  )
    .option('--out <dir>', EXISTING)
    .option('--new', 'add a key before the existing ones, for a rotation');
}

function withSiteOptions(command: UserCommand, isolation: string): UserCommand {
  return command
    .option('--out <dir>', `directory to create (default: .baton/${command.name()})`)
    .option('--cluster <name>', 'name of the cluster (default: a random name)')
    .option('--no-tls', 'create no certificates, and use no TLS')
    .option('--isolation <mode>', `whether functions run in jails: auto, jail or none (${isolation})`);
}
