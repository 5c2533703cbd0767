import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test, vi } from 'vitest';
import { bundle } from '../build/build.ts';
import { inProject } from '../checkout.ts';

vi.setConfig({ testTimeout: 120_000 });

let folder: string;

beforeEach(({ skip }) => {
  skip(!['gpg', 'gpg-agent'].every((name) => existsSync(`/usr/bin/${name}`)), 'GnuPG is not installed');
  folder = mkdtempSync(join(tmpdir(), 'ryokan-key-'));
  return () => rmSync(folder, { recursive: true, force: true });
});

test('leaves no copy of the secret key behind after Ctrl-C', async () => {
  const source = join(folder, 'main.ts');
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  writeFileSync(
    source,
    `import { SigningKey } from ${JSON.stringify(inProject('scripts/package/signing-key.ts'))};
    await SigningKey.open(undefined);
    process.kill(process.pid, 'SIGINT');
    setTimeout(() => {}, 60_000);`,
  );
  const program = await bundle([{ in: source, out: 'main' }], folder);
  const env = { ...process.env, XDG_CONFIG_HOME: folder, TMPDIR: join(folder, 'tmp') };
  mkdirSync(env.TMPDIR);
  expect(spawnSync(process.execPath, program, { env }).signal).toBe('SIGINT');
  expect(readdirSync(env.TMPDIR)).toEqual([]);
});
