import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import { afterAll, expect, test } from 'vitest';
import { userCertificate } from './testing/certificates.fixture.ts';
import { assertReplaceable, parseWebCertificate, replaceWebCertificate } from './web-certificate.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-pki-'));
afterAll(() => rmSync(folder, { recursive: true }));

async function parserFor(namedCurve: string) {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  const { cert } = await userCertificate(folder, { key });
  return () => parseWebCertificate(cert, key, 'upload');
}

test.each(['secp256k1', 'brainpoolP256r1'])(
  'rejects the curve %s, which clients do not offer',
  async (curve) => {
    expect(await parserFor(curve)).toThrow(ParameterError);
  },
);

test('accepts the curve P-384', async () => {
  expect(await parserFor('secp384r1')).not.toThrow();
});

test('replaces a damaged certificate without force, and keeps a copy of it', async () => {
  writeFileSync(join(folder, 'web.pem'), 'damaged');
  expect(() => assertReplaceable(folder, false)).not.toThrow();
  const { cert, key } = await userCertificate(folder);
  await replaceWebCertificate(folder, parseWebCertificate(cert, key, 'upload'));
  expect(readFileSync(join(folder, 'web.pem.damaged'), 'utf8')).toBe('damaged');
  expect(() => assertReplaceable(folder, false)).toThrow('already has a custom certificate');
});
