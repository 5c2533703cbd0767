import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { variablesHeading } from '@ryokan/api/schema/images/stack.ts';
import { expect, it, onTestFinished } from 'vitest';
import { inlineParams, readProject, withVariables } from './project.ts';

function folderWith(files: Record<string, string | Buffer>): string {
  const folder = mkdtempSync(join(tmpdir(), 'project-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  return folder;
}

it('copies only what a Compose file refers to', async () => {
  const folder = folderWith({
    'home/compose.yaml': `include: [more/db.yaml]
services:
  web:
    build: app
    env_file: web.env
    environment: { path: .ssh }
    volumes: ['./my site:/site:ro', '\${CONF}/a.conf:/a.conf', '\${OTHER:-./b}:/b', ../outside:/c, data:/data]`,
    'home/compose.override.yml': 'secrets: { key: { file: key.txt } }',
    'home/more/db.yaml': 'services: { db: { volumes: [./init.sql:/init.sql] } }',
    'home/.env': 'CONF=./conf\n',
    outside: '',
    ...Object.fromEntries(
      [
        'app/Dockerfile',
        'web.env',
        'my site/a',
        'conf/a.conf',
        'b',
        'key.txt',
        'more/init.sql',
        'data/a',
        '.ssh/id',
      ].map((name) => [`home/${name}`, '']),
    ),
  });
  expect([...(await readProject(join(folder, 'home/compose.yaml'))).paths].sort()).toEqual([
    ...['app', 'b', 'compose.override.yml', 'conf/a.conf', 'key.txt'],
    ...['more/db.yaml', 'more/init.sql', 'my site', 'web.env'],
  ]);
});

it('leaves a folder that is too large for a request to the upload', async () => {
  const small = { 'docker-compose.yml': 'services: {}' };
  expect(inlineParams(await readProject(folderWith(small)))).toHaveProperty('compose-files');
  expect(
    inlineParams(await readProject(folderWith({ ...small, big: randomBytes(400_000) }))),
  ).toBeUndefined();
});

it('quotes the variables of the command line for Compose', () => {
  expect(withVariables('A=1', ['B=x="$y"\nz'])).toBe(`A=1\n${variablesHeading}\nB="x=\\"\\$y\\"\\nz"\n`);
});

it.each(['compose.yaml', '.env'])('refuses a %s in Shift JIS instead of garbling it', async (name) => {
  const shiftJis = Buffer.from('543d8e529363', 'hex');
  const folder = folderWith({ 'compose.yaml': 'services: {}', [name]: shiftJis });
  await expect(readProject(folder)).rejects.toThrow(`${name}' is not UTF-8 text`);
});
