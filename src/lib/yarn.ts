/**
 * Whether a project uses Yarn 2 or later, which runs no `pre` and `post` scripts:
 * https://yarnpkg.com/advanced/lifecycle-scripts
 * @param lock the text of yarn.lock, or its beginning
 */
export function isModernYarn(packageManager: string | undefined, lock: string): boolean {
  return /^yarn@(?!1\.)/.test(packageManager ?? '') || /^__metadata:/m.test(lock);
}
