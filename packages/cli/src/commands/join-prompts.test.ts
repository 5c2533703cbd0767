import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer as createPlainServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { hostCertificate } from './join-prompts.ts';

const folder = mkdtempSync(join(tmpdir(), 'ryokan-cert-'));

beforeAll(() => {
  const request = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  for (const name of ['unknown', 'added']) {
    const subject = ['-subj', `/CN=${name}`, '-addext', 'subjectAltName=IP:127.0.0.1'];
    const files = ['-keyout', join(folder, `${name}.key`), '-out', join(folder, `${name}.pem`)];
    execFileSync('openssl', [...request, ...subject, ...files], { stdio: 'pipe' });
  }
  // Node.js reads the authorities of the system only once.
  vi.stubEnv('SSL_CERT_FILE', join(folder, 'added.pem'));
});
afterAll(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

it.each([
  ['marks a self-signed certificate as untrusted', 'unknown', false],
  ['trusts an authority that was added to the system', 'added', true],
])('returns the fingerprint and %s', async (_title, name, isTrusted) => {
  const cert = readFileSync(join(folder, `${name}.pem`));
  const server = createServer({ key: readFileSync(join(folder, `${name}.key`)), cert });
  server.listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  expect(await hostCertificate(`127.0.0.1:${port}`)).toEqual({
    fingerprint: new X509Certificate(cert).fingerprint256,
    isTrusted,
  });
});

it('returns undefined when the host refuses the connection', async () => {
  const server = createPlainServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  await once(server, 'close');
  expect(await hostCertificate(`127.0.0.1:${port}`)).toBeUndefined();
});
