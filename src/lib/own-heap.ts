/**
 * Recognizes a program that sets the options of its own Node or Java, which baton's heap sizes would replace
 * or override.
 *
 * Its own code includes its start script, its env file and the files that it uses from its workspace.
 * Documents, tests and build scripts count only if the program imports them. Installed dependencies, and
 * shell scripts that only a child process runs, are not searched.
 */

/** An empty file in the artifact of such a program. Packaging adds it, and workers look for it. */
export const OWN_HEAP_FILE = '.baton-own-heap';

const SETTING = /\b(?:NODE_OPTIONS|JAVA_TOOL_OPTIONS|resourceLimits)\b/;

/** @returns the first such setting that the text mentions */
export function heapSettingIn(text: string): string | undefined {
  return SETTING.exec(text)?.[0];
}

/**
 * Leaves out the script by which packaging loads Yarn's Plug'n'Play, since that keeps the options that it
 * inherits.
 */
export function heapSettingInCommand(command: readonly string[]): string | undefined {
  return heapSettingIn(command.filter((word) => !word.includes(`'--require "'"$PWD"/`)).join(' '));
}
