/** Converts the identifier that a function has on another platform: `HelloWorldFunction` → `hello-world-function` */
export function nameOf(id: string): string {
  const words =
    id
      .replaceAll(/(?<=[a-z\d])(?=[A-Z])/g, '-')
      .toLowerCase()
      .match(/[a-z\d]+/g) ?? [];
  return words.join('-').slice(0, 63).replace(/-$/, '');
}
