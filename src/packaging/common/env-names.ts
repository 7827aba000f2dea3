/** The names of files of variables, such as .env, and of their templates, such as .env.example. */

/** Matches the files that dotenv and bundlers read. */
export const DOTENV_FILE: RegExp = /^\.env(?:\..+)?$|\.env$/;
/** Matches those, and the files of Wrangler and Flask. */
export const VARIABLE_FILE: RegExp = /^\.env|\.env$|^env\.(?:local|dev|prod)|^\.dev\.vars|^\.flaskenv$/;
/** Matches the files that may set a process's options, including scripts such as env.sh and .envrc. */
export const ANY_ENV_FILE: RegExp = /^\.?env(?:[._-]|$)|\.env(?:\.|$)|^\.(?:envrc|flaskenv)$/;

/** Matches a template, whose mark is a whole part of its name. */
export const TEMPLATE: RegExp = /[._-](?:example|sample|template|dist)(?:\.|$)/i;
/** Also matches a mark that begins a part, as in .env.example-docker, but only in lower case. */
export const LOOSE_TEMPLATE: RegExp = /[._-](?:example|sample|template|dist)\b/;
