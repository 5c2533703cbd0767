import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ConfigTree } from '../config-files/config-tree.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { browserProblem } from './browser-support.ts';
import { followSavedFiles, installSavedFiles, savedFileFindings } from './saved-files.ts';
import { userCertificate } from './testing/certificates.fixture.ts';
import { parseWebCertificate, readWebCertificate, replaceWebCertificate } from './web-certificate.ts';

const path = (type: string) => `nodes/pve1/pveproxy-ssl.${type}`;

async function setUp(options: { key?: string } = {}) {
  const pki = mkdtempSync(join(tmpdir(), 'ryokan-pki-'));
  onTestFinished(() => rmSync(pki, { recursive: true }));
  const store = new MemoryStore();
  const parts = { store, paths: { pki }, settings: { node: 'pve1' } };
  const tree = new ConfigTree(store, 'pve1', () => undefined);
  const own = await userCertificate(pki, options);
  const files = [
    { path: path('pem'), text: own.cert },
    { path: path('key'), text: own.key },
  ];
  /** Returns the fingerprint of the custom certificate and the number of findings. */
  const state = async () => {
    await followSavedFiles(parts);
    return [readWebCertificate(pki)?.leaf.fingerprint256, savedFileFindings(parts).length];
  };
  const save = async () => {
    for (const file of files) {
      await tree.write(file.path, file.text, store.get(file.path)?.revision ?? 0);
      await state();
    }
  };
  return { pki, parts, tree, own, files, state, save };
}

test('presents saved files until both are deleted', async () => {
  const { parts, tree, own, state, save } = await setUp();
  await save();
  expect(tree.list('nodes/pve1').join()).not.toContain('confirmed');
  expect(await state()).toEqual([own.fingerprint, 0]);
  await tree.remove(path('pem'));
  expect(await state()).toEqual([own.fingerprint, 1]);
  await tree.remove(path('key'));
  expect(await state()).toEqual([undefined, 0]);
  expect(parts.store.list('nodes/')).toEqual([]);
});

test('presents the files of an earlier release only after a confirmation', async () => {
  const { parts, own, files, state } = await setUp();
  await parts.store.commit([], files);
  expect(await state()).toEqual([undefined, 1]);
  await installSavedFiles(parts);
  expect(await state()).toEqual([own.fingerprint, 0]);
});

test.each(['upload', 'acme'] as const)(
  'keeps a later certificate from %s, and saves it before replacing it',
  async (source) => {
    const { pki, parts, own, state, save } = await setUp();
    await save();
    const later = await userCertificate(pki);
    await replaceWebCertificate(pki, parseWebCertificate(later.cert, later.key, source));
    expect(await state()).toEqual([later.fingerprint, 1]);
    await save();
    expect(await state()).toEqual(source === 'acme' ? [later.fingerprint, 1] : [own.fingerprint, 0]);
    await installSavedFiles(parts);
    expect(readFileSync(join(pki, 'replaced.pem'), 'utf8')).toContain(later.key);
  },
);

test.each([
  ['Ed25519', generateKeyPairSync('ed25519')],
  ['P-521', generateKeyPairSync('ec', { namedCurve: 'P-521' })],
])('does not install a certificate with a key of type %s', async (_name, { privateKey }) => {
  const { state, save } = await setUp({
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  });
  await save();
  expect(await state()).toEqual([undefined, 1]);
});

test('recognizes a key usage that forbids TLS', async () => {
  const { own } = await setUp();
  expect(String(browserProblem(new X509Certificate(own.ca)))).toContain('key usage');
});
