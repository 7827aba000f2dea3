/** The names of the directories into which builds usually write. */

const OF_COMPILERS = ['dist', 'build', 'out'];

/** The directories that may have the output of the user's own build. */
export const USUAL_OUTPUTS: readonly string[] = [...OF_COMPILERS, '_site'];
/** The directories in which a built site is looked for, in this order. */
export const SITE_OUTPUTS: readonly string[] = [...USUAL_OUTPUTS, '.output/public'];
/** The directories from which a command may start a built server. */
export const SERVER_OUTPUTS: readonly string[] = [...OF_COMPILERS, '.output'];

/** Matches the name of a directory into which a site generator writes. */
export const GENERATOR_OUTPUT: RegExp = /^_?(?:dist|build|out|output|site|public|www|html|book|browser)$/;
/** Matches a command that names a file of a compiler's output. */
export const NAMES_OUTPUT: RegExp = /\b(?:dist|build|out|lib)\//;

/** Matches a path in a compiler's output. */
export const IN_OUTPUT: RegExp = pathsIn(OF_COMPILERS);
/** Matches a path in the output of a framework that names its files after the pages, such as /secrets. */
export const IN_ROUTED_OUTPUT: RegExp = pathsIn(['.next', '.nuxt', '.output', '.svelte-kit']);
/** Matches a path in any output, or in generated code, which is deployed although Git ignores it. */
export const IN_GENERATED: RegExp = pathsIn([
  ...USUAL_OUTPUTS,
  '.next',
  '.output',
  'staticfiles',
  'generated',
  '__generated__',
]);

function pathsIn(directories: readonly string[]): RegExp {
  return new RegExp(`(?:^|/)(?:${directories.map((name) => RegExp.escape(name)).join('|')})/`);
}
