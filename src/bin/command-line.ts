/** The whole command line, for main.ts. The build makes one file of it. */
export { addressRanges, sources, usage, wholeNumber } from '../cli/arguments/flags.ts';
export { run } from '../cli/program.ts';
export { addSettingOptions } from '../cli/deploy/project/setting-flags.ts';
export { addBuildOptions } from '../cli/deploy/project/build-keys.ts';
export { renderError, terminal } from '../cli/terminal/terminal.ts';
export { collectAllGarbage } from '../os/garbage.ts';
export { applyRoleFlags } from '../os/role-flags.ts';
export { batonVersion } from './version.ts';
