/**
 * Stores the certificate that the node presents to browsers. The key and the chain share one file, so that they
 * are replaced atomically.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { removeLinkedFiles } from '../cluster/pki/linked-files.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { readTextIfPresent, syncFolder, writeFileAtomic } from '../host/files.ts';

export interface WebCertificate {
  /** PEM chain, starting with the node's certificate. */
  readonly cert: string;
  readonly key: string;
  readonly leaf: X509Certificate;
  /** Only a certificate from `acme` is ever renewed automatically. */
  readonly source: 'upload' | 'acme';
  /** Set if a deploy hook has installed the certificate, so that its next run is a renewal. See adoption.ts. */
  readonly isAdopted?: boolean;
}

export const webCertificateName = 'web.pem';
/** Name of the node lock for changing the file. */
export const webCertificateLock = 'web-certificate';
const acmeHeader = 'source: acme\n';
const adoptedHeader = 'source: hook\n';

export const pemCertificates = (text: string): string[] =>
  (text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).map((pem) => `${pem}\n`);

/** Throws a ParameterError unless the gateway can serve this pair. Errors never contain the input. */
export function parseWebCertificate(
  certificates: string,
  keyText: string,
  source: WebCertificate['source'],
): WebCertificate {
  const chain = parseChain(certificates);
  const key = parseKey(keyText);
  const leaf = chain.find((candidate) => candidate.checkPrivateKey(key));
  if (!leaf)
    throw new ParameterError({
      key: msg`[certificate.keyMismatch] the key does not belong to the certificate`,
    });
  if (!isNegotiable(key))
    throw new ParameterError({
      key: msg`[certificate.keyType] clients cannot connect with this type of key. Use RSA, or ECDSA with the curve P-256 or P-384`,
    });
  const pair = {
    cert: [leaf, ...chain.filter((other) => other !== leaf)].join(''),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
  try {
    createSecureContext(pair);
  } catch (error) {
    throw new ParameterError({
      certificates: msg`[certificate.unusable] the certificate cannot be used for TLS: ${textOf(error)}`,
    });
  }
  return { ...pair, leaf, source };
}

/** OpenSSL loads DSA keys and other curves too, but every handshake then fails (RFC 8446, section 4.2.3). */
const isNegotiable = ({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject): boolean =>
  type === 'ec'
    ? ['prime256v1', 'secp384r1', 'secp521r1'].includes(details?.namedCurve ?? '')
    : type !== 'dsa';

function parseChain(text: string): X509Certificate[] {
  const invalid = () =>
    new ParameterError({ certificates: msg`[certificate.notPem] not a certificate chain in PEM format` });
  const blocks = pemCertificates(text);
  // A chain that was cut off in the middle would otherwise lose its intermediate certificate unnoticed.
  if (blocks.length === 0 || blocks.length !== text.split('-----BEGIN CERTIFICATE-----').length - 1)
    throw invalid();
  try {
    return blocks.map((pem) => new X509Certificate(pem));
  } catch {
    throw invalid();
  }
}

function parseKey(text: string): KeyObject {
  try {
    // The empty passphrase keeps OpenSSL from prompting for one.
    return createPrivateKey({ key: text, passphrase: '' });
  } catch {
    throw new ParameterError({
      key: msg`[certificate.notKey] not an unencrypted private key in PEM format`,
    });
  }
}

export const readWebCertificateText = (pki: string): string | undefined =>
  readTextIfPresent(join(pki, webCertificateName));

/** Returns undefined if the node has no web certificate. Throws if the file is damaged. */
export function readWebCertificate(pki: string): WebCertificate | undefined {
  const text = readWebCertificateText(pki);
  if (text === undefined) return undefined;
  try {
    const certificate = parseWebCertificate(text, text, text.startsWith(acmeHeader) ? 'acme' : 'upload');
    return { ...certificate, isAdopted: text.startsWith(adoptedHeader) };
  } catch (cause) {
    throw new RyokanError(
      'state',
      msg`[certificate.damaged] the custom certificate in ${join(pki, webCertificateName)} is damaged. Upload or order it again with the force option, or remove it`,
      { cause },
    );
  }
}

/** Like `readWebCertificate`, for callers that treat a damaged certificate like a missing one. */
export function readUsableWebCertificate(pki: string): WebCertificate | undefined {
  try {
    return readWebCertificate(pki);
  } catch (error) {
    if (error instanceof RyokanError) return undefined;
    throw error;
  }
}

export function writeWebCertificate(
  pki: string,
  { cert, key, source, isAdopted }: WebCertificate,
): Promise<void> {
  const header = source === 'acme' ? acmeHeader : isAdopted ? adoptedHeader : '';
  return writeFileAtomic(join(pki, webCertificateName), `${header}${key}${cert}`, { mode: 0o600 });
}

/** Installs a certificate on request, or removes the current one if `certificate` is undefined. */
export async function replaceWebCertificate(
  pki: string,
  certificate: WebCertificate | undefined,
): Promise<void> {
  await removeLinkedFiles(pki);
  // A damaged file may still hold the only copy of a key.
  const previous = readWebCertificateText(pki);
  if (certificate && previous !== undefined && !readUsableWebCertificate(pki))
    await writeFileAtomic(join(pki, `${webCertificateName}.damaged`), previous, { mode: 0o600 });
  if (certificate) return writeWebCertificate(pki, certificate);
  await rm(join(pki, webCertificateName), { force: true });
  await syncFolder(pki);
}

/**
 * Throws 'exists' if the node has a web certificate and `force` is not set. The API does not list a damaged one, so
 * the Web UI could not know that it needs `force`.
 */
export function assertReplaceable(pki: string, force: boolean | undefined): void {
  if (force || readUsableWebCertificate(pki) === undefined) return;
  throw new RyokanError(
    'exists',
    msg`[certificate.exists] the node already has a custom certificate. Use the force option to replace it`,
  );
}

/** Returns the time in ms at which two thirds of the lifetime have passed, as Let's Encrypt recommends. */
export const renewalTime = ({ validFrom, validTo }: X509Certificate): number =>
  Math.floor((Date.parse(validFrom) + 2 * Date.parse(validTo)) / 3);

/** The document through which the other nodes know the fingerprint of a node's web certificate. */
export const webFingerprintPath = (node: string): string => catalog.webFingerprint.path(node);

export const webFingerprintOf = (store: Pick<ConfigStore, 'get'>, node: string): string | undefined =>
  store.get(webFingerprintPath(node))?.text.trim();
