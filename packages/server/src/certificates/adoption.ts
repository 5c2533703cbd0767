/**
 * Users and the deploy hooks of their ACME clients can install a certificate as `pki/node.pem` and `pki/node.key` at
 * any time. Such a certificate becomes the web certificate, and the two files hold the
 * node's identity again.
 */
import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import { keepBrokenLinks, keepLinks, linkedFiles, removeLinkedFiles } from '../cluster/pki/linked-files.ts';
import {
  certificateFiles,
  isUserCertificate,
  readStoredCertificate,
} from '../cluster/pki/node-certificate.ts';
import { restoreIdentity } from '../cluster/pki/served-certificate.ts';
import { readTextIfPresent, writeFileAtomic } from '../host/files.ts';
import {
  parseWebCertificate,
  replaceWebCertificate,
  type WebCertificate,
  writeWebCertificate,
} from './web-certificate.ts';

export type UnusedCertificate = 'deployed' | 'uploaded';
type OnSetAside = (file: string, unused: UnusedCertificate) => Promise<void>;

/**
 * Returns true if the web certificate has changed. The caller must have published the identity in `served.pem`.
 * A certificate from ACME is kept, because a forgotten hook would end its renewal. An uploaded one is saved and
 * replaced. In both cases, `onSetAside` gets the file with the pair that is not used.
 */
export async function adoptInstalledCertificate(
  pki: string,
  node: string,
  current: WebCertificate | undefined,
  onSetAside: OnSetAside,
): Promise<boolean> {
  const files = certificateFiles(pki);
  const cert = readTextIfPresent(files.cert) ?? '';
  const key = readTextIfPresent(files.key) ?? '';
  if (!isUserCertificate(pki, cert)) {
    // A hook that reuses its key may have written the key after the certificate was adopted, or before it.
    if (current && !readStoredCertificate(pki) && parsePair(current.cert, key)) {
      await keepBrokenLinks(pki, files);
      await restoreIdentity(pki, node);
    }
    return followLinks(pki, current, onSetAside);
  }
  const installed = parsePair(cert, key) ?? (current && parsePair(cert, current.key));
  // The user has not replaced both files yet.
  if (!installed) return false;
  const unused = await saveUnusedPair(pki, current, installed);
  const isAdopted = unused?.kind !== 'deployed';
  if (isAdopted) {
    await replaceWebCertificate(pki, installed);
    if (lstatSync(files.cert).isSymbolicLink()) await keepLinks(pki, files);
  }
  await restoreIdentity(pki, node);
  if (unused) await onSetAside(unused.file, unused.kind);
  return isAdopted;
}

/** Decides between the two certificates. Saves the one that loses, unless it is the hook's own previous one. */
async function saveUnusedPair(
  pki: string,
  current: WebCertificate | undefined,
  installed: WebCertificate,
): Promise<{ readonly file: string; readonly kind: UnusedCertificate } | undefined> {
  const save = async (name: string, { key, cert }: WebCertificate, kind: UnusedCertificate) => {
    const file = join(pki, name);
    await writeFileAtomic(file, `${key}${cert}`, { mode: 0o600 });
    return { file, kind };
  };
  if (current?.source === 'acme') return save('not-adopted.pem', installed, 'deployed');
  const replacesUpload = current && !current.isAdopted && current.cert !== installed.cert;
  return replacesUpload ? save('replaced.pem', current, 'uploaded') : undefined;
}

/** If `node.pem` was a symbolic link, its target keeps providing the renewed certificates. */
async function followLinks(
  pki: string,
  current: WebCertificate | undefined,
  onSetAside: OnSetAside,
): Promise<boolean> {
  const files = linkedFiles(pki);
  const cert = readTextIfPresent(files.cert) ?? '';
  const linked = isUserCertificate(pki, cert) && parsePair(cert, readTextIfPresent(files.key) ?? '');
  if (!linked || linked.cert === current?.cert) return false;
  const unused = await saveUnusedPair(pki, current, linked);
  const isAdopted = unused?.kind !== 'deployed';
  await (isAdopted ? writeWebCertificate(pki, linked) : removeLinkedFiles(pki));
  if (unused) await onSetAside(unused.file, unused.kind);
  return isAdopted;
}

function parsePair(cert: string, key: string): WebCertificate | undefined {
  try {
    return { ...parseWebCertificate(cert, key, 'upload'), isAdopted: true };
  } catch (error) {
    if (error instanceof ParameterError) return undefined;
    throw error;
  }
}
