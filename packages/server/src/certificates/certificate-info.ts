/** Describes certificates in the format of the public API. */
import { X509Certificate } from 'node:crypto';
import { pemCertificates, renewalTime, type WebCertificate } from './web-certificate.ts';

/** Monitoring tools expect the certificate file names of Proxmox VE. */
export function identityRows(chain: string) {
  const certificates = pemCertificates(chain);
  return [
    { filename: 'pve-ssl.pem', pem: certificates[0] },
    { filename: 'pve-root-ca.pem', pem: certificates.at(-1) },
  ].flatMap(({ filename, pem }) => (pem === undefined ? [] : [describe(filename, new X509Certificate(pem))]));
}

export const webCertificateRow = ({ leaf, source }: WebCertificate) => ({
  ...describe('pveproxy-ssl.pem', leaf),
  source,
  ...(source === 'acme' ? { 'renew-at': Math.floor(renewalTime(leaf) / 1000) } : {}),
});

/** The names that OpenSSL uses. */
const keyTypes: Readonly<Record<string, string>> = { rsa: 'rsaEncryption', ec: 'id-ecPublicKey' };

function describe(filename: string, certificate: X509Certificate) {
  const { fingerprint256, subject, issuer, validFrom, validTo, subjectAltName, publicKey } = certificate;
  const seconds = (date: string) => Math.floor(Date.parse(date) / 1000);
  const { asymmetricKeyType: keyType = '' } = publicKey;
  const { bits } = certificate.toLegacyObject();
  return {
    filename,
    fingerprint: fingerprint256,
    subject: oneLine(subject),
    issuer: oneLine(issuer),
    notbefore: seconds(validFrom),
    notafter: seconds(validTo),
    san: (subjectAltName ?? '')
      .split(', ')
      .map((name) => name.replace(/^[^:]*:/, ''))
      .filter(Boolean),
    'public-key-type': keyTypes[keyType] ?? keyType,
    ...(bits === undefined ? {} : { 'public-key-bits': bits }),
    pem: certificate.toString(),
  };
}

/** Formats a distinguished name on one line, like `/O=Ryokan/CN=node1`. A certificate may have no subject. */
const oneLine = (name: string | undefined): string =>
  (name?.split('\n') ?? []).map((part) => `/${part}`).join('');
