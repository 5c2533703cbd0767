import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { findChecksum } from './checksum-list.ts';

const name = 'my image (1).qcow2';
const sha = (bits: number, data = 'data') => createHash(`sha${bits}`).update(data).digest('hex');
const cwd = mkdtempSync(join(tmpdir(), 'ryokan-checksums-'));
writeFileSync(join(cwd, name), 'data');
writeFileSync(join(cwd, `old ${name}`), 'other');
afterAll(() => rmSync(cwd, { recursive: true }));

test.each([
  [256, 'sha256sum', []],
  [512, 'sha512sum', ['--binary']],
  [256, 'sha256sum', ['--tag']],
  [256, 'sha256sum', ['--zero']],
  [512, 'openssl', ['dgst', '-sha512']],
  [256, 'openssl', ['dgst', '-sha256', '-r']],
])('reads SHA-%i from %s %j', (bits, program, options) => {
  const expected = { algorithm: `sha${bits}`, digest: sha(bits) };
  for (const files of [[`old ${name}`, name], [`./${name}`], [join(cwd, name)], []]) {
    const input = files.length === 0 ? 'data' : '';
    const text = execFileSync(program, [...options, ...files], { cwd, input, encoding: 'utf8' });
    expect(findChecksum(text, name), text).toEqual(expected);
  }
});

const filled = (layout: string) =>
  layout
    .replaceAll('HEX', sha(256).toUpperCase())
    .replaceAll('OTHER', sha(256, 'x'))
    .replaceAll('NAME', name);

const accepted = [
  'HEX',
  '# comment\nsha256:HEX\n',
  'HEX NAME',
  'HEX\t.\\NAME',
  'OTHER  old/NAME\nHEX  NAME\n',
  `MD5 (NAME) = ${'0'.repeat(32)}\nSHA3-256 (NAME) = OTHER\nSHA256 (NAME) = HEX`,
  '-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\nHEX\n-----BEGIN PGP SIGNATURE-----\n\niQIz\n=AbCd\n',
  '\nAlgorithm       Hash      Path\n---------       ----      ----\nSHA256          HEX       C:\\Users\\太郎\\NAME   \n',
  'SHA256          HEX       C:\\Users\\Administrator\\Down...',
  'Algorithm : SHA256\nHash      : OTHER\nPath      : C:\\b\n\nAlgorithm : SHA256\nHash      : HEX\nPath      : C:\\NAME\n',
  '"Algorithm","Hash","Path"\n"SHA256","HEX","C:\\NAME"',
  'SHA256 hash of NAME:\nHEX\nCertUtil: -hashfile command completed successfully.',
  'SHA256 ハッシュ (対象 NAME):\nHEX\nCertUtil: -hashfile コマンドは正常に完了しました。',
];

test.each(accepted)('reads %j with any line ending and a byte order mark', (layout) => {
  for (const ending of ['\n', '\r\n', '\r'])
    expect(findChecksum(`\ufeff${filled(layout).replaceAll('\n', ending)}`, name)?.digest).toBe(sha(256));
});

test.each([
  '',
  '<html>404</html>',
  'HEX  NAME.json',
  'HEX  old NAME',
  '# HEX  NAME',
  'HEX0  NAME',
  'HEX\nOTHER',
  'HEX\nOTHER  another',
  'HEX  a/NAME\nOTHER  b/NAME',
  'BLAKE2b-256 (NAME) = HEX',
  'SHA256 hash of another:\nHEX',
])('finds nothing in %j', (layout) => {
  expect(findChecksum(filled(layout), name)).toBeUndefined();
});

test('returns only a digest that a damaged list still contains', () => {
  let seed = 1;
  const random = (limit: number) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % limit;
  };
  for (let round = 0; round < 3000; round++) {
    const whole = filled(accepted[random(accepted.length)] ?? '');
    const at = random(whole.length);
    const text = whole.slice(0, at) + '\n(*\\=a"'.charAt(random(8)) + whole.slice(at + random(4));
    const digest = findChecksum(text, name)?.digest;
    if (digest !== undefined) expect(text.toLowerCase()).toContain(digest);
  }
});
