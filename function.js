// With verbatimModuleSyntax, `import { type Handler } from 'baton'` still imports this module at run time.
// oxlint-disable-next-line unicorn/require-module-specifiers
export {};
