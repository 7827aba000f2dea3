/** Patterns that guess from its text which language a command or a script file runs. */

/** These two decide which interpreter a function needs. */
export const NAMES_PYTHON: RegExp = /\b(?:python[\d.]*|uvicorn|gunicorn|flask|fastapi|streamlit)\b|\.py\b/;
export const NAMES_NODE: RegExp = /\b(?:node|npm|npx|yarn|pnpm|tsx)\b|\.[cm]?[jt]s\b/;

/** These two decide which language's packages are installed for a command. */
export const RUNS_PYTHON: RegExp = /\b(?:python3?|mkdocs|sphinx-build|pelican)\b/;
export const RUNS_NODE: RegExp = /\b(?:node|npm|npx|yarn|pnpm|tsx|bunx?|deno)\b/;

/** Matches a command that runs JavaScript files, which may name files outside the project. */
export const RUNS_MODULES: RegExp = /\b(?:node|npm|npx|tsx|deno)\b|\.[cm]?[jt]s\b/;

/** Matches the first line of a script for a shell with the syntax of sh or bash. */
export const SHELL_SCRIPT: RegExp = /^#!.*\b(?:ba|da|z)?sh\b/;
/** Matches the first line of a script for any shell, such as ksh or fish. */
export const ANY_SHELL_SCRIPT: RegExp = /^#!.*sh\b/;
