import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer as createPlainServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { expect, it } from 'vitest';
import { hostCertificate } from './join-prompts.ts';

it('returns the fingerprint of a self-signed certificate and marks it as untrusted', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-cert-'));
  const [key, cert] = [join(folder, 'key'), join(folder, 'cert')];
  const request = ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  execFileSync('openssl', [...request, '-subj', '/CN=pve1', '-keyout', key, '-out', cert], { stdio: 'pipe' });
  const server = createServer({ key: readFileSync(key), cert: readFileSync(cert) });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  try {
    const { port } = server.address() as AddressInfo;
    expect(await hostCertificate(`127.0.0.1:${port}`)).toEqual({
      fingerprint: new X509Certificate(readFileSync(cert)).fingerprint256,
      isTrusted: false,
    });
  } finally {
    server.close();
    rmSync(folder, { recursive: true });
  }
});

it('returns undefined when the host refuses the connection', async () => {
  const server = createPlainServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  await once(server, 'close');
  expect(await hostCertificate(`127.0.0.1:${port}`)).toBeUndefined();
});
