import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { bundle } from '../build/build.ts';
import { inProject } from '../checkout.ts';
import { SigningKey } from './signing-key.ts';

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

const gpg = (...args: string[]) =>
  run('gpg', [
    '--homedir',
    folder,
    '--batch',
    '--yes',
    '--pinentry-mode',
    'loopback',
    '--passphrase',
    '',
    ...args,
  ]);
const generate = (expiry: string, ...options: string[]) =>
  gpg(...options, '--quick-generate-key', 'Test', 'ed25519', 'sign', expiry);

async function exportAndOpen(...options: string[]): Promise<SigningKey> {
  const file = join(folder, 'secret.gpg');
  await gpg(...options, '--output', file, '--export-secret-keys');
  const key = await SigningKey.open(file);
  onTestFinished(() => key.close());
  return key;
}

test.each([
  ['has expired', ['--faked-system-time', '20200101T000000']],
  ['has a passphrase', ['--passphrase', 'secret']],
])('refuses to open a key that %s', async (_, options) => {
  await generate('1y', ...options);
  await expect(exportAndOpen(...options)).rejects.toThrow('cannot sign');
});

test('recognizes a published key after its extension, but not a new signing subkey', async () => {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  await generate('20900101T120000');
  const key = await exportAndOpen();
  expect(stderr).toHaveBeenCalledWith(expect.stringContaining('expires on 2090-01-01'));
  const published = join(folder, 'published.gpg');
  await key.exportPublicKey(published);
  await gpg('--quick-set-expire', await key.fingerprint(), 'never');
  expect(await (await exportAndOpen()).isInKeyring(published)).toBe(true);
  await gpg('--quick-add-key', await key.fingerprint(), 'ed25519', 'sign', 'never');
  expect(await (await exportAndOpen()).isInKeyring(published)).toBe(false);
});
