/**
 * Certificates for TLS between cluster nodes. Each node has its own CA, which signs only that node's
 * certificate. The CA key never leaves the node. Nodes trust the CAs of the current members (trust.ts), so a
 * removed node loses access even if it keeps its keys.
 */

import { createHash, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { scopeOf } from '@ryokan/api/ip-address.ts';
import { isIp, isIpv6 } from '@ryokan/api/ip-syntax.ts';
import type { EtcdTls } from '../../config-store/etcd/client.ts';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { assignedAddresses } from '../../host/net/assigned-addresses.ts';
import { clusterFiles, type DataPaths } from '../../host/paths.ts';
import { createAuthority, createKey, expiresWithin, issueCertificate } from './issuing.ts';

const authorityDays = 7300;
const nodeDays = 3650;
/** A certificate is renewed if it expires within this time. */
const renewBeforeMs = 365 * 24 * 3600 * 1000;

/** Returns this node's TLS credentials for etcd, or undefined if it is not in a cluster. */
export function clusterTls(paths: DataPaths): EtcdTls | undefined {
  const files = clusterFiles(paths);
  if (!existsSync(files.cert)) return undefined;
  return { ca: readFileSync(files.ca), cert: readFileSync(files.cert), key: readFileSync(files.key) };
}

/** The CA certificate and public key that identify this node to the others, in PEM format. */
export interface Identity {
  readonly authority: string;
  readonly publicKey: string;
}

export function readIdentity(paths: DataPaths): Identity {
  const files = clusterFiles(paths);
  const cert = new X509Certificate(readFileSync(files.cert));
  return {
    authority: readFileSync(files.authority, 'utf8'),
    publicKey: cert.publicKey.export({ type: 'spki', format: 'pem' }) as string,
  };
}

/** Returns the hex SHA-256 digest of a CA certificate. */
export const authorityDigest = (authority: string): string =>
  createHash('sha256').update(new X509Certificate(authority).raw).digest('hex');

/** Creates a new CA, key and certificate for this node. The node initially trusts only its own CA. */
export async function makeIdentity(
  paths: DataPaths,
  node: string,
  addresses: readonly string[],
): Promise<Identity> {
  await removeIdentity(paths);
  await ensureDir(join(paths.pki, 'cluster'), { mode: 0o700 });
  const files = clusterFiles(paths);
  await createNodeCa(paths, node);
  await writeSecret(files.ca, await readFile(files.authority));
  await writeSecret(files.key, createKey());
  await issueNodeCertificate(paths, node, addresses, files.cert);
  return readIdentity(paths);
}

const writeSecret = (path: string, data: string | Uint8Array) => writeFileAtomic(path, data, { mode: 0o600 });

async function createNodeCa(paths: DataPaths, node: string): Promise<void> {
  const files = clusterFiles(paths);
  const { cert, key } = await createAuthority(paths.pki, {
    // The timestamp makes the subject unique, because trusted CAs are looked up by subject name.
    commonName: `${node.slice(0, 40)} authority ${Date.now()}`,
    days: authorityDays,
    pathLength: 0,
  });
  await writeSecret(files.authorityKey, key);
  await writeSecret(files.authority, cert);
}

/**
 * Returns all possible source addresses of this host. etcd rejects a peer whose source address is not in its
 * certificate.
 */
export function ownAddresses(): string[] {
  return Object.values(networkInterfaces())
    .flatMap((list) => list ?? [])
    .map(({ address }) => address)
    .filter((address) => !isIpv6(address) || scopeOf(address) !== 'link-local');
}

/** Returns whether the address belongs to this host, even if its link is down. Always true for a host name. */
export function isOwnAddress(address: string): boolean {
  return (
    !isIp(address) ||
    scopeOf(address) === 'loopback' ||
    ownAddresses().includes(address) ||
    assignedAddresses().includes(address)
  );
}

/**
 * Renews the certificate if it expires soon or lacks one of the node's addresses. The key and CA stay the
 * same, so other nodes are unaffected. Also creates a CA for a node whose cluster predates per-node CAs.
 */
export async function refreshCertificate(
  paths: DataPaths,
  node: string,
  addresses: readonly string[],
): Promise<void> {
  const files = clusterFiles(paths);
  if (!existsSync(files.authority)) {
    await createNodeCa(paths, node);
    await issueNodeCertificate(paths, node, addresses, files.next);
  }
  if (existsSync(files.next)) return;
  const cert = new X509Certificate(readFileSync(files.cert));
  const covers = addresses.every((address) => !isIp(address) || cert.checkIP(address) !== undefined);
  if (!covers || expiresWithin(cert, renewBeforeMs))
    await issueNodeCertificate(paths, node, addresses, files.cert);
}

/**
 * Issues a certificate for the node's key, name and addresses. It is valid for both server and client
 * authentication because etcd's gateway presents it to etcd as a client.
 */
export async function issueNodeCertificate(
  paths: DataPaths,
  node: string,
  addresses: readonly string[],
  target: string,
): Promise<void> {
  const files = clusterFiles(paths);
  const names = [...new Set(addresses)].map((address) =>
    isIp(address) ? `IP:${address}` : `DNS:${address}`,
  );
  const authority = {
    cert: await readFile(files.authority, 'utf8'),
    key: await readFile(files.authorityKey, 'utf8'),
  };
  const cert = await issueCertificate(paths.pki, authority, {
    commonName: node,
    days: nodeDays,
    key: await readFile(files.key, 'utf8'),
    altNames: [`DNS:${node}`, ...names],
    usages: ['serverAuth', 'clientAuth'],
  });
  await writeSecret(target, cert);
}

/** Writes the bundle of trusted CAs. Returns true if it changed. */
export async function storeTrusted(paths: DataPaths, authorities: string): Promise<boolean> {
  const { ca } = clusterFiles(paths);
  if (readTextIfPresent(ca) === authorities) return false;
  await writeSecret(ca, authorities);
  return true;
}

export const removeIdentity = (paths: DataPaths): Promise<void> =>
  rm(join(paths.pki, 'cluster'), { recursive: true, force: true });
