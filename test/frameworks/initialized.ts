/**
 * The projects that each package manager's own `init` makes, in its newest version, with a dependency, a
 * release command and a process.
 */
import type { Framework } from './framework.ts';

const newest = (name: string): string => `npx --yes --package=${name}@latest --`;
const ADD_SCRIPTS = `node -e "const file = './package.json'; fs.writeFileSync(file, JSON.stringify({ ...require(file), scripts: require('./scripts.json') }, null, 2))" && rm scripts.json`;

const NODE_TOOLS: Readonly<Record<string, readonly [name: string, line: string, documentation: string]>> = {
  npm: ['npm', 'npm init --yes && npm install ms', 'https://docs.npmjs.com/cli/commands/npm-init'],
  pnpm: ['pnpm', 'pnpm init && pnpm add ms', 'https://pnpm.io/cli/init'],
  yarn: ['@yarnpkg/cli-dist', 'yarn init && yarn add ms', 'https://yarnpkg.com/cli/init'],
  bun: ['bun', 'bun init --yes && rm index.ts && bun add ms', 'https://bun.com/docs/runtime/templating/init'],
};

const ofNode = Object.entries(NODE_TOOLS).map(([tool, [name, line, documentation]]): Framework => ({
  name: `${tool} init`,
  documentation,
  tools: ['npm', 'git'],
  files: {
    Procfile: `web: ${tool} start\nrelease: ${tool} run migrate\njobs: ${tool} run jobs\n`,
    'scripts.json': JSON.stringify({
      start: 'node web.cjs',
      migrate: 'sh migrate.sh',
      report: 'node report.cjs',
      jobs: `${tool} run report && node -e "setInterval(() => 0, 1e6)"`,
    }),
    'migrate.sh': `${tool} run report\n`,
    'report.cjs': `const ms = require('ms');\n\nconsole.log(process.env.npm_lifecycle_event, ms(60_000));\n`,
    'web.cjs': `const { createServer } = require('node:http');
const ms = require('ms');

createServer((_, response) => response.end(\`web \${ms(60_000)}\`)).listen(process.env.PORT);
`,
  },
  // `bun init` asks about a directory with files.
  make: `mkdir "$PWD.own" && mv * "$PWD.own" && ${newest(name)} sh -c '${line}' && mv "$PWD.own"/* . && ${ADD_SCRIPTS}`,
  expected: 'web 1m',
  ofCommands: 'report 1m',
}));

const PYTHON_TOOLS: Readonly<Record<string, readonly [line: string, documentation: string]>> = {
  uv: ['uv init --name shop && uv add flask', 'https://docs.astral.sh/uv/concepts/projects/init/'],
  poetry: [
    `poetry new --name shop . && printf '\\n[project.scripts]\\nshop = "shop:main"\\n' >> pyproject.toml && poetry add flask`,
    'https://python-poetry.org/docs/basic-usage/',
  ],
};

const ofPython = Object.entries(PYTHON_TOOLS).map(([tool, [line, documentation]]): Framework => ({
  name: `${tool} init`,
  documentation,
  tools: ['python3', 'git'],
  files: {
    Procfile: `release: ${tool} run shop\njobs: ${tool} run shop --stay\n`,
    'src/shop/__init__.py': `import sys
import time
from importlib.metadata import version

__version__ = version("shop")


def main():
    print("shop", __version__)
    while "--stay" in sys.argv:
        time.sleep(60)
`,
    'src/shop/app.py': `from flask import Flask

from shop import __version__

app = Flask(__name__)


@app.get("/")
def home():
    return f"web {__version__}"
`,
  },
  make: [
    `python3 -m venv ../${tool}-itself && ../${tool}-itself/bin/pip install --quiet --no-compile ${tool}`,
    `${tool}() { ../${tool}-itself/bin/${tool} "$@"; }`,
    'export POETRY_VIRTUALENVS_IN_PROJECT=true UV_PYTHON_DOWNLOADS=never',
    `mkdir "$PWD.own" && mv * "$PWD.own" && ${line}`,
    'cp -R "$PWD.own"/. .',
  ].join(' && '),
  expected: 'web 0.1.0',
  ofCommands: 'shop 0.1.0',
}));

export const INITIALIZED: readonly Framework[] = [...ofNode, ...ofPython].flatMap((one) => [
  one,
  { ...one, name: `${one.name}, cloned`, make: `${one.make} && rm -rf node_modules .yarn .pnp.* .venv` },
]);
