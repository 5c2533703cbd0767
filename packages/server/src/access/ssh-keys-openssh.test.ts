/** Compares the check of SSH keys with OpenSSH's own ssh-keygen. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import { requireSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-keys-'));
const read = (name: string) => readFileSync(join(folder, name), 'utf8').trim();
const keygen = (...args: string[]) => execFileSync('ssh-keygen', ['-q', ...args], { cwd: folder });
const isReadByOpenSsh = (input: string) =>
  spawnSync('sh', ['-c', 'cat | ssh-keygen -lf -'], { input }).status === 0;
const keys: string[] = [];

/** ssh-keygen needs the device to create a security key, whose data is that of a plain key and an application. */
function securityKey(plain: string, type: string): string {
  const field = (text: string) => Buffer.concat([Buffer.from([0, 0, 0, text.length]), Buffer.from(text)]);
  const data = Buffer.from(plain.split(' ')[1] ?? '', 'base64');
  const parts = [field(type), data.subarray(4 + data.readUInt32BE(0)), field('ssh:')];
  return `${type} ${Buffer.concat(parts).toString('base64')}`;
}

function problemOf(text: string): string | undefined {
  try {
    requireSshKeys('keys', text);
    return undefined;
  } catch (error) {
    if (!(error instanceof ParameterError)) throw error;
    return String(error.errors.keys);
  }
}

beforeAll(() => {
  for (const [type, bits] of [
    ['ed25519', '256'],
    ['ecdsa', '256'],
    ['rsa', '1024'],
  ] as const) {
    keygen('-t', type, '-b', bits, '-N', '', '-C', '山田 の PC', '-f', type);
    keygen('-s', 'ed25519', '-I', 'me', '-n', 'root', `${type}.pub`);
    keys.push(read(`${type}.pub`), read(`${type}-cert.pub`));
  }
  keys.push(
    securityKey(read('ed25519.pub'), 'sk-ssh-ed25519@openssh.com'),
    securityKey(read('ecdsa.pub'), 'sk-ecdsa-sha2-nistp256@openssh.com'),
  );
});
afterAll(() => rmSync(folder, { recursive: true }));

test('accepts every type of key with options, comments, CRLF and a byte order mark', () => {
  const lines = keys.flatMap((key) => [key, `No-Pty,command="echo \\"a b\\", c" ${key}`]);
  expect(lines.filter((line) => !isReadByOpenSsh(line))).toEqual([]);
  expect(requireSshKeys('keys', `\ufeff# mine\r\n${lines.join('\r\n\r\n')}\r\n`)).toEqual(lines);
});

test('reports a key as incomplete wherever it is cut', () => {
  for (const key of keys) {
    const [type, data = ''] = key.split(' ');
    for (let length = 4; length < data.length; length++)
      expect(problemOf(`${type} ${data.slice(0, length)} me`)).toMatch(/^key 1 is incomplete/);
  }
});

test('accepts every changed key that OpenSSH reads', () => {
  let seed = 1;
  const random = (limit: number) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % limit;
  };
  const refused = Array.from({ length: 200 }, () => {
    const key = keys[random(keys.length)] ?? '';
    const place = random(100);
    return key.slice(0, place) + ['', 'A', 'zz', '='][random(4)] + key.slice(place + random(3));
  }).filter((line) => problemOf(line) !== undefined);
  expect(refused.length).toBeGreaterThan(40);
  expect(refused.slice(0, 40).filter(isReadByOpenSsh)).toEqual([]);
});

test.each<[string, () => string, RegExp]>([
  ['a private key', () => read('ed25519'), /is a private key/],
  ['a PuTTY file', () => 'PuTTY-User-Key-File-3: ssh-ed25519\r\nEncryption: none', /PuTTY.*PuTTYgen/],
  ['a shell prompt before the key', () => `me@pc:~$ ${keys[0]}`, /not an option of OpenSSH/],
  ['the wrong type', () => `${keys[0]}`.replace('ssh-ed25519', 'ssh-rsa'), /not of the type ssh-rsa/],
  ['a key that a mail program has wrapped', () => `${keys[0]}`.replace(/^.{50}/, '$&\n'), /line break/],
])('names the cause for %s', (_title, text, cause) => {
  expect(problemOf(text())).toMatch(cause);
});
