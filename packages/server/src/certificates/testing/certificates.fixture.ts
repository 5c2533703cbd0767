/** Creates certificates like those that users get from a certificate authority. */
import { X509Certificate } from 'node:crypto';
import { createAuthority, createKey, issueCertificate } from '../../cluster/pki/issuing.ts';

/** `folder` holds the temporary files of openssl. */
export async function userCertificate(folder: string, { days = 90, key = createKey() } = {}) {
  const authority = await createAuthority(folder, { commonName: 'Example CA', days: 100 });
  const leaf = await issueCertificate(folder, authority, {
    commonName: 'pve.example.org',
    days,
    key,
    altNames: ['DNS:pve.example.org', 'IP:127.0.0.1'],
    usages: ['serverAuth'],
  });
  const { fingerprint256: fingerprint } = new X509Certificate(leaf);
  return { leaf, ca: authority.cert, cert: leaf + authority.cert, key, fingerprint };
}
