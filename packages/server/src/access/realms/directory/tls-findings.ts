/** Reports a directory realm whose passwords are not protected by verified TLS. */
import { reasonOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding } from '../../../host/health-check.ts';
import { withDirectory } from './connection.ts';
import type { DirectorySettings } from './settings.ts';

const limits = { connect: 4000, answer: 4000 } as const;

/** Connects, without a password, only to servers that still have a fallback. One that is verified loses it. */
export async function tlsFindings(settings: DirectorySettings): Promise<Finding[]> {
  const { realm, mode, verify, fallbacks } = settings;
  const id = `realm-tls-${realm}`;
  const text = msg`[access.realmUnprotected] The passwords of realm '${realm}' can be intercepted, because it does not require verified TLS.`;
  if (mode === 'ldap' || !verify) {
    const remedy = msg`[access.realmTlsChosen] If the directory offers TLS, run 'pveum realm modify ${realm} --delete ${mode === 'ldap' ? 'mode,verify' : 'verify'} --check-connection 1'.`;
    return [finding(id, 'info', text, { remedy, isCommon: true })];
  }
  const probe = (server: string) =>
    withDirectory({ ...settings, servers: [server] }, limits, async (connection) => connection);
  const results = await Promise.allSettled([...fallbacks.keys()].map(probe));
  const reached = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  const failed = results.find((result) => result.status === 'rejected');
  if (!failed && reached.every(({ security }) => security === 'verified')) return [];
  const plain = reached.find(({ security }) => security === 'plain');
  const fingerprints = [...new Set(reached.flatMap(({ fingerprint }) => fingerprint ?? []))].join(',');
  // A pin applies to all servers, so it is suggested only if all of them have shown a certificate.
  const remedy =
    failed || plain
      ? msg`[access.realmTlsEnable] Enable StartTLS on the directory servers. The realm then uses it automatically.`
      : msg`[access.realmTlsPin] Compare the fingerprint with the certificate of the directory, and run 'pveum realm modify ${realm} --fingerprint ${fingerprints}'. Alternatively, set capath to the CA certificate.`;
  const evidence = failed ? reasonOf(failed.reason) : reached.map(({ url }) => url).join(', ');
  return [finding(id, 'warning', text, { evidence, remedy, isCommon: true })];
}
