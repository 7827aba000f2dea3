/**
 * The command of a template: the shim, or the function's own command with a Python module that takes over
 * when its server would listen.
 */
import { koffiFile } from '../../os/koffi.ts';
import type { StartRequest } from '../../ports/sandbox-driver.ts';
import { NODE_FLAGS } from '../../runtime/protocol-clones.ts';
import type { StartModule } from '../../runtime/protocol.ts';
import type { Command, Places } from '../process/place.ts';
import { freshShimOf, moduleOf, programOf } from '../process/commands/program-command.ts';
import { withPythonModules } from '../process/commands/python-command.ts';
import { SHIM, shimArgv } from '../process/javascript/stem-cells.ts';

/**
 * A jail ends with its command. This shell outlives the template, so that its clones do, and ends with the
 * channel.
 */
const OUTLIVING = [
  '/bin/sh',
  '-c',
  `"$@"; printf '\\n{"kind":"exited"}\\n' >&3; while read -r _ <&3; do :; done`,
  'template',
];

export interface TemplateCommand {
  readonly command: Command;
  /** For a shim, once it has booted. */
  readonly start?: StartModule;
}

/** @param port of the template's jail @throws BatonError if it cannot run */
export function templateCommand(request: StartRequest, places: Places, port: number): TemplateCommand {
  if (request.spec.runtime === 'javascript') {
    const { env, cwd, node } = freshShimOf(request, places);
    const argv = [...OUTLIVING, ...shimArgv(places.programAt(SHIM), NODE_FLAGS, node)];
    return {
      command: { argv, env, cwd, hasChannel: true },
      start: { addon: places.share(koffiFile()), ...moduleOf(request, places, { path: '/run/warm-up' }) },
    };
  }
  const { command } = programOf(request, places, port);
  const outliving = { ...command, argv: [...OUTLIVING, ...command.argv] };
  return { command: withPythonModules(outliving, places, 'template', request.spec.port ?? port) };
}
