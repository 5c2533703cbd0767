/**
 * Creates the node's TLS certificates with openssl on first start: a private CA, which later lets nodes trust
 * each other, and a server certificate for this host's names and addresses. Keys are readable only by root.
 */
import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { fullHostName } from '../../host/net/host-name.ts';
import { ownAddresses } from './cluster-certificates.ts';
import { type Authority, createAuthority, createKey, expiresWithin, issueCertificate } from './issuing.ts';
import { keepBrokenLinks } from './linked-files.ts';

export interface NodeCertificate {
  /** PEM chain of the node's certificate followed by the CA certificate. */
  readonly cert: string;
  readonly key: string;
  /** SHA-256 fingerprint, `AA:BB:…`. */
  readonly fingerprint: string;
}

/** The name of each authority starts with this. Older authorities have nothing after it. */
const caName = 'Ryokan node authority';
const caDays = 3650;
/** Browsers reject a lifetime of more than 397 days (CA/Browser Forum), which includes the day of backdating. */
const serverDays = 396;
/** A certificate is renewed if it expires within this time. */
const renewBeforeMs = 30 * 24 * 3600 * 1000;

/** Creates or renews the certificate where necessary. Only the daemon may call this; see served-certificate.ts. */
export async function loadCertificate(folder: string, node: string): Promise<NodeCertificate> {
  await ensureDir(folder, { mode: 0o700 });
  const files = certificateFiles(folder);
  const needsAuthority = !isPair(files.ca, files.caKey);
  if (needsAuthority) await makeAuthority(folder, node);
  const isFromLostAuthority =
    needsAuthority && !isUserCertificate(folder, readTextIfPresent(files.cert) ?? '');
  if (!isPair(files.cert, files.key) || isFromLostAuthority || isDueForRenewal(folder))
    await reissueIdentity(folder, node);
  return readCertificateFiles(folder);
}

/** Like `issueIdentity`, but first saves what a user has put in place of the files. */
export async function reissueIdentity(folder: string, node: string): Promise<void> {
  await keepBrokenLinks(folder, certificateFiles(folder));
  await keepUserFiles(folder, certificateFiles(folder));
  await issueIdentity(folder, node);
}

/**
 * Replaces the authority and the identity. `ca.pem` is missing until the last step, so the daemon never serves a mix
 * of both generations, and starts again from scratch after a crash.
 */
export async function replaceAuthority(folder: string, node: string): Promise<void> {
  const files = certificateFiles(folder);
  const authority = await newAuthority(folder, node);
  const identity = await newIdentity(folder, node, authority);
  await keepBrokenLinks(folder, files);
  await keepUserFiles(folder, files);
  for (const path of [files.ca, files.caKey]) {
    const text = readTextIfPresent(path);
    if (text) await writeFileAtomic(`${path}.replaced`, text, { mode: 0o600 });
  }
  await rm(files.ca, { force: true });
  await writePair(files.cert, files.key, identity);
  await writePair(files.ca, files.caKey, authority);
}

/**
 * Returns the certificate on disk. Returns undefined if the CA is missing, or if the certificate does not match its
 * key, as while a user replaces both.
 */
export function readStoredCertificate(folder: string): NodeCertificate | undefined {
  const files = certificateFiles(folder);
  return isPair(files.cert, files.key) && existsSync(files.ca) ? readCertificateFiles(folder) : undefined;
}

/** A certificate that the user has installed is never due, because the node cannot renew it. */
export const isDueForRenewal = (folder: string): boolean =>
  !isUserCertificate(folder, readFileSync(certificateFiles(folder).cert, 'utf8')) &&
  expiresWithin(new X509Certificate(readFileSync(certificateFiles(folder).cert)), renewBeforeMs);

export function isIssuedByNode(folder: string): boolean {
  const { cert, ca } = certificateFiles(folder);
  return new X509Certificate(readFileSync(cert)).verify(new X509Certificate(readFileSync(ca)).publicKey);
}

/** Returns whether the PEM text starts with a certificate that no node has issued as its identity. */
export function isUserCertificate(folder: string, text: string): boolean {
  try {
    const cert = new X509Certificate(text);
    if (!hasIdentityNames(cert)) return true;
    if (cert.issuer.includes(`CN=${caName}`)) return false;
    return !cert.verify(new X509Certificate(readFileSync(certificateFiles(folder).ca)).publicKey);
  } catch {
    return false;
  }
}

/**
 * The issuer does not prove that a certificate is an identity, because a user can sign with the node's CA too.
 * All releases have used the names of `issueIdentity`, earlier ones without the full host name. The host name and
 * the addresses may have changed since.
 */
function hasIdentityNames({ subject, subjectAltName = '' }: X509Certificate): boolean {
  const commonName = /^O=Ryokan\nCN=(.+)$/.exec(subject)?.[1];
  const names = subjectAltName.split(', ').flatMap((name) => /^DNS:(.*)/.exec(name)?.[1] ?? []);
  const [node = '', host = 'localhost', third = ''] = names;
  const fullName = third.startsWith(`${host}.`) ? third : host;
  return (
    node.slice(0, 64) === commonName &&
    names.join() === [...new Set([node, host, fullName, 'localhost'])].join()
  );
}

/** Keeps a copy of a user's certificate that does not match its key, because both files are about to be replaced. */
async function keepUserFiles(folder: string, { cert, key }: Files): Promise<void> {
  if (!isUserCertificate(folder, readTextIfPresent(cert) ?? '')) return;
  for (const path of [cert, key])
    await writeFileAtomic(`${path}.unmatched`, readTextIfPresent(path) ?? '', { mode: 0o600 });
}

export function readCertificateFiles(folder: string): NodeCertificate {
  const files = certificateFiles(folder);
  const leaf = readFileSync(files.cert, 'utf8');
  return {
    cert: leaf + readFileSync(files.ca, 'utf8'),
    key: readFileSync(files.key, 'utf8'),
    fingerprint: new X509Certificate(leaf).fingerprint256,
  };
}

export const certificateFiles = (folder: string): Files => ({
  ca: join(folder, 'ca.pem'),
  caKey: join(folder, 'ca.key'),
  cert: join(folder, 'node.pem'),
  key: join(folder, 'node.key'),
});

interface Files {
  readonly ca: string;
  readonly caKey: string;
  readonly cert: string;
  readonly key: string;
}

/**
 * Returns whether the certificate matches the key. Also returns false if a power loss left the files
 * incomplete, so that the caller recreates them.
 */
function isPair(cert: string, key: string): boolean {
  try {
    return new X509Certificate(readFileSync(cert)).checkPrivateKey(createPrivateKey(readFileSync(key)));
  } catch {
    return false;
  }
}

async function writePair(certPath: string, keyPath: string, { cert, key }: Authority): Promise<void> {
  await writeFileAtomic(keyPath, key, { mode: 0o600 });
  await writeFileAtomic(certPath, cert, { mode: 0o644 });
}

/**
 * Firefox finds an issuer by its name, and offers no exception if a trusted authority of that name has another key.
 * The name has a random part, because a reinstalled node keeps its own.
 */
const newAuthority = (folder: string, node: string): Promise<Authority> =>
  createAuthority(folder, {
    commonName: `${caName} ${node.slice(0, 29)} ${randomBytes(6).toString('hex')}`,
    days: caDays,
  });

async function makeAuthority(folder: string, node: string): Promise<void> {
  const files = certificateFiles(folder);
  await writePair(files.ca, files.caKey, await newAuthority(folder, node));
}

async function newIdentity(folder: string, node: string, authority: Authority) {
  const key = createKey();
  const cert = await issueCertificate(folder, authority, {
    commonName: node,
    days: serverDays,
    key,
    altNames: subjectAltNames(node),
    usages: ['serverAuth'],
  });
  return { cert, key };
}

/** Replaces `node.pem` and `node.key` with a new certificate from the node's CA. */
export async function issueIdentity(folder: string, node: string): Promise<void> {
  const files = certificateFiles(folder);
  const authority = { cert: readFileSync(files.ca, 'utf8'), key: readFileSync(files.caKey, 'utf8') };
  await writePair(files.cert, files.key, await newIdentity(folder, node, authority));
}

/**
 * Returns subjectAltName entries for all names and addresses at which a browser can currently reach this
 * host.
 */
function subjectAltNames(node: string): string[] {
  const addresses = ownAddresses().map((address) => `IP:${address}`);
  const dns = [node, hostname(), fullHostName(), 'localhost'].map((name) => `DNS:${name}`);
  return [...new Set([...dns, ...addresses, 'IP:127.0.0.1', 'IP:::1'])];
}
