/**
 * Creates the node's TLS certificates with openssl on first start: a private CA, which later lets nodes trust
 * each other, and a server certificate for this host's names and addresses. Keys are readable only by root.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { hostname, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { ensureDir } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';

export interface NodeCertificate {
  /** PEM chain of the node's certificate followed by the CA certificate. */
  readonly cert: string;
  readonly key: string;
  /** SHA-256 fingerprint, `AA:BB:…`. */
  readonly fingerprint: string;
}

const caDays = 3650;
/** Browsers reject server certificates with a longer lifetime (CA/Browser Forum Baseline Requirements). */
const serverDays = 397;
/** A certificate is renewed if it expires within this time. */
const renewBeforeMs = 30 * 24 * 3600 * 1000;

export async function loadCertificate(folder: string, node: string): Promise<NodeCertificate> {
  await ensureDir(folder, { mode: 0o700 });
  const files = {
    ca: join(folder, 'ca.pem'),
    caKey: join(folder, 'ca.key'),
    cert: join(folder, 'node.pem'),
    key: join(folder, 'node.key'),
  };
  if (!isPair(files.ca, files.caKey)) await makeAuthority(folder, files);
  if (!isPair(files.cert, files.key) || expiresSoon(files.cert)) await makeServer(folder, files, node);
  const leaf = readFileSync(files.cert, 'utf8');
  const cert = leaf + readFileSync(files.ca, 'utf8');
  return {
    cert,
    key: readFileSync(files.key, 'utf8'),
    fingerprint: new X509Certificate(leaf).fingerprint256,
  };
}

/** Returns the fingerprint of the API certificate that `loadCertificate` created. */
export function readNodeCertificate(folder: string): { readonly fingerprint: string } {
  return { fingerprint: new X509Certificate(readFileSync(join(folder, 'node.pem'))).fingerprint256 };
}

/** Returns the client certificate and key for calls to other nodes. */
export function readNodeIdentity(folder: string): { readonly cert: string; readonly key: string } {
  const read = (name: string) => readFileSync(join(folder, name), 'utf8');
  return { cert: read('node.pem'), key: read('node.key') };
}

interface Files {
  readonly ca: string;
  readonly caKey: string;
  readonly cert: string;
  readonly key: string;
}

/**
 * Returns whether the certificate matches the key. Files that a power loss left incomplete or mismatched also
 * yield false, so they are recreated.
 */
function isPair(cert: string, key: string): boolean {
  try {
    return new X509Certificate(readFileSync(cert)).checkPrivateKey(createPrivateKey(readFileSync(key)));
  } catch {
    return false;
  }
}

function expiresSoon(path: string): boolean {
  const { validTo } = new X509Certificate(readFileSync(path));
  return Date.parse(validTo) - Date.now() < renewBeforeMs;
}

const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];

async function makeAuthority(folder: string, files: Files): Promise<void> {
  await withTempDir(folder, async (at) => {
    await run('openssl', [
      'req', '-x509', ...curve, '-days', String(caDays), '-subj', '/O=Ryokan/CN=Ryokan node authority',
      '-addext', 'basicConstraints=critical,CA:TRUE', '-addext', 'keyUsage=critical,keyCertSign,cRLSign',
      '-keyout', at('key'), '-out', at('cert'),
    ]); // biome-ignore format: arguments in pairs
    await rename(at('key'), files.caKey);
    await rename(at('cert'), files.ca);
  });
}

async function makeServer(folder: string, files: Files, node: string): Promise<void> {
  await withTempDir(folder, async (at) => {
    await writeFile(
      at('ext'),
      `subjectAltName=${subjectAltNames(node).join(',')}\nbasicConstraints=CA:FALSE\nextendedKeyUsage=serverAuth\nkeyUsage=digitalSignature\n`,
    );
    const subject = `/O=Ryokan/CN=${node.slice(0, 64)}`;
    await run('openssl', ['req', ...curve, '-subj', subject, '-keyout', at('key'), '-out', at('csr')]);
    await run('openssl', [
      'x509', '-req', '-in', at('csr'), '-CA', files.ca, '-CAkey', files.caKey, '-CAcreateserial', '-CAserial', at('serial'),
      '-days', String(serverDays), '-extfile', at('ext'), '-out', at('cert'),
    ]); // biome-ignore format: arguments in pairs
    await rename(at('key'), files.key);
    await rename(at('cert'), files.cert);
  });
}

/**
 * Runs `work` with a temporary directory inside `folder` and deletes it afterward. `at` returns a path in
 * that directory.
 */
async function withTempDir(
  folder: string,
  work: (at: (name: string) => string) => Promise<void>,
): Promise<void> {
  const tempDir = mkdtempSync(join(folder, 'new-'));
  try {
    await work((name) => join(tempDir, name));
  } finally {
    rmSync(tempDir, { recursive: true, force: true });
  }
}

/**
 * Returns subjectAltName entries for all names and addresses at which a browser can currently reach this
 * host.
 */
function subjectAltNames(node: string): string[] {
  const addresses = Object.values(networkInterfaces())
    .flatMap((list) => list ?? [])
    .filter((info) => !info.address.startsWith('fe80:'))
    .map((info) => `IP:${info.address}`);
  const dns = [node, hostname(), 'localhost'].map((name) => `DNS:${name}`);
  return [...new Set([...dns, ...addresses, 'IP:127.0.0.1', 'IP:::1'])];
}
