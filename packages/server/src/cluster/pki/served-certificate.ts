/**
 * The identity that this node currently presents on its API port. The other nodes pin its fingerprint, so the gateway, the
 * workers and cluster.json must agree on it. The daemon is therefore its only owner: it renews the files, reloads
 * the gateway, and only then publishes the certificate in `served.pem`, which all other code reads.
 */
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { every } from '../../host/every.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { expiresWithin } from './issuing.ts';
import {
  certificateFiles,
  isDueForRenewal,
  isIssuedByNode,
  issueIdentity,
  isUserCertificate,
  loadCertificate,
  type NodeCertificate,
  readCertificateFiles,
  readStoredCertificate,
} from './node-certificate.ts';

const checkIntervalMs = 10_000;
/** From this time before its expiry, a certificate is replaced even if that makes a task fail. */
const urgentBeforeExpiryMs = 2 * 24 * 3600_000;
const isUrgent = ({ cert }: NodeCertificate): boolean =>
  expiresWithin(new X509Certificate(cert), urgentBeforeExpiryMs);
const servedFile = (folder: string): string => join(folder, 'served.pem');

/** Each call to another node reads the file, and parsing it takes most of that time. */
let lastRead: NodeCertificate | undefined;

export function readServedCertificate(folder: string): NodeCertificate {
  const text = readTextIfPresent(servedFile(folder));
  // The file is missing until the daemon has started for the first time.
  if (text === undefined) return readCertificateFiles(folder);
  const start = text.indexOf('-----BEGIN CERTIFICATE-----');
  const cert = text.slice(start);
  const fingerprint =
    lastRead?.cert === cert ? lastRead.fingerprint : new X509Certificate(cert).fingerprint256;
  lastRead = { cert, key: text.slice(0, start), fingerprint };
  return lastRead;
}

export const hasServedCertificate = (folder: string): boolean => existsSync(servedFile(folder));

/**
 * Puts the node's identity back into the files that a user has overwritten. If the served certificate is the user's
 * too, as after an upgrade, a new identity is issued, and `reconcile` switches to it at a good time.
 */
export async function restoreIdentity(folder: string, node: string): Promise<void> {
  const { cert, key } = readServedCertificate(folder);
  if (isUserCertificate(folder, cert)) return issueIdentity(folder, node);
  const files = certificateFiles(folder);
  await writeFileAtomic(files.key, key, { mode: 0o600 });
  await writeFileAtomic(files.cert, new X509Certificate(cert).toString(), { mode: 0o644 });
}

export interface CertificateUsers {
  /**
   * Returns whether this is a good time to change the certificate. The other nodes reject this node until they know the new
   * fingerprint, which takes a moment and needs quorum.
   */
  canChange(): boolean;
  /**
   * Returns whether all nodes respond. A renewal waits for that, because the restore of a cluster's config reaches
   * the other nodes through the API, so neither side could learn a new fingerprint.
   */
  areAllNodesOnline(): boolean;
  /** Makes the gateway present the current certificate. */
  reload(): void;
  /** Tells the other nodes the current fingerprint. */
  announce(): Promise<void>;
}

export class ServedCertificate implements NodeCertificate {
  private constructor(
    private readonly folder: string,
    private readonly node: string,
    private current: NodeCertificate,
  ) {}

  /** A cluster member starts with the certificate that the other nodes know, and leaves a change to `reconcile`. */
  static async open(folder: string, node: string, { isMember = false } = {}): Promise<ServedCertificate> {
    const known = isMember && readStoredCertificate(folder) ? readServedCertificate(folder) : undefined;
    const current = known && !isUrgent(known) ? known : await loadCertificate(folder, node);
    const served = new ServedCertificate(folder, node, current);
    await served.publish();
    return served;
  }

  get cert(): string {
    return this.current.cert;
  }

  get key(): string {
    return this.current.key;
  }

  get fingerprint(): string {
    return this.current.fingerprint;
  }

  /** Keeps the certificate current until the returned function is called. */
  watch(users: CertificateUsers): () => Promise<void> {
    return every('the renewal of the certificate', checkIntervalMs, () => this.reconcile(users)).stop;
  }

  /** Renews the certificate if it is due, and switches to the files on disk if they have changed. */
  async reconcile(users: CertificateUsers): Promise<void> {
    const stored = readStoredCertificate(this.folder);
    // A user's certificate is for browsers only. See certificates/adoption.ts.
    if (!stored || isUserCertificate(this.folder, stored.cert)) return;
    const isDue = isDueForRenewal(this.folder);
    if (isDue || stored.cert !== this.cert) {
      const isRenewal = isDue || isIssuedByNode(this.folder);
      const isGoodTime = users.canChange() && (!isRenewal || users.areAllNodesOnline());
      if (!isUrgent(this.current) && !isGoodTime) return;
      this.current = isDue ? await loadCertificate(this.folder, this.node) : stored;
      users.reload();
    }
    // Compared with the file, so that a publication that has failed is repeated.
    if (readServedCertificate(this.folder).cert === this.cert) return;
    await this.publish();
    await users.announce();
  }

  private publish(): Promise<void> {
    return writeFileAtomic(servedFile(this.folder), `${this.key.trimEnd()}\n${this.cert}`, { mode: 0o600 });
  }
}
