/** The projects that are deployed. Each responds to `/` with the text of its edited line. */
import { execFileSync } from 'node:child_process';
import { createCipheriv } from 'node:crypto';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const KIB = 1_024;
/** No worker has this version, so the project ships its own Node. */
const NODE_RELEASE = '90.0.0';

export const PROJECT_NAMES = ['node', 'django', 'site'] as const;
export type ProjectName = (typeof PROJECT_NAMES)[number];

export interface Project {
  readonly name: ProjectName;
  readonly directory: string;
  /** It installs packages, and has a start command. */
  readonly isProgram: boolean;
  /** For the command line. */
  readonly env?: Readonly<Record<string, string>>;
  /** Changes one line. */
  readonly edit: (text: string) => void;
}

export function createProject(name: ProjectName, parent: string, siteFiles: number): Project {
  const directory = join(parent, name);
  mkdirSync(join(directory, '.git'), { recursive: true });
  const project = { node: nodeServer, django, site }[name](directory, siteFiles);
  project.edit('initial');
  return project;
}

function write(directory: string, path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(directory, path)), { recursive: true });
  writeFileSync(join(directory, path), content);
}

function nodeServer(directory: string): Project {
  const manifest = {
    engines: { node: NODE_RELEASE },
    scripts: { start: 'node server.js' },
    dependencies: { express: '4.21.2', sharp: '0.33.5' },
  };
  write(directory, 'package.json', JSON.stringify(manifest));
  const server = (text: string): string => `const sharp = require('sharp');
const app = require('express')();
app.get('/', (_, response) => response.send('${text}'));
app.post('/resize', (request, response) => request.pipe(sharp().resize(100)).pipe(response));
app.listen(process.env.PORT);
`;
  const env = { NODEJS_ORG_MIRROR: nodeMirror(`${directory}-mirror`) };
  return {
    name: 'node',
    directory,
    isProgram: true,
    env,
    edit: (text) => write(directory, 'server.js', server(text)),
  };
}

/** Offers the Node that runs this program. @returns its URL */
function nodeMirror(directory: string): string {
  const name = `node-v${NODE_RELEASE}-${process.platform}-${process.arch}`;
  const cwd = join(directory, `v${NODE_RELEASE}`);
  cpSync(process.execPath, join(cwd, name, 'bin/node'));
  const script = 'tar -c "$0" | gzip -1 > "$0.tar.gz" && sha256sum "$0.tar.gz" > SHASUMS256.txt';
  execFileSync('sh', ['-c', script, name], { cwd });
  return `file://${directory}`;
}

/** The project of `django-admin startproject`, with one view and common packages. */
function django(directory: string): Project {
  const packages = [
    'django==4.2.16',
    'djangorestframework==3.15.2',
    'pillow==11.0.0',
    'psycopg2-binary==2.9.10',
  ];
  write(directory, 'requirements.txt', `${packages.join('\n')}\n`);
  const script =
    'python3 -m pip install --quiet --no-compile --target "$0" "$1" && PYTHONPATH="$0" python3 -m django startproject shop .';
  execFileSync('sh', ['-c', script, `${directory}-tools`, packages[0] ?? ''], {
    cwd: directory,
    stdio: 'pipe',
  });
  const urls = (text: string): string => `from django.contrib import admin
from django.http import HttpResponse
from django.urls import path

urlpatterns = [path("admin/", admin.site.urls), path("", lambda request: HttpResponse("${text}"))]
`;
  return {
    name: 'django',
    directory,
    isProgram: true,
    edit: (text) => write(directory, 'shop/urls.py', urls(text)),
  };
}

/** Two thirds are pages of 32 KiB, and the others pictures of 256 KiB, so 1,920 files have 200 MiB. */
function site(directory: string, files: number): Project {
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
  const random = (bytes: number): Buffer => noise.update(Buffer.alloc(bytes));
  const words = Array.from({ length: 256 }, () => random(5).toString('base64url'));
  const prose = (): string => Array.from(random(4 * KIB), (byte) => words[byte]).join(' ');
  for (let i = 0; i < (files * 2) / 3; i++) write(directory, `articles/${i % 32}/${i}.html`, `<p>${prose()}`);
  for (let i = 0; i < files / 3; i++) write(directory, `pictures/${i % 16}/${i}.jpg`, random(256 * KIB));
  return { name: 'site', directory, isProgram: false, edit: (text) => write(directory, 'index.html', text) };
}
