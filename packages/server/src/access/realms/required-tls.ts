/**
 * Records where a directory realm must have verified TLS. A realm can lack the record, as one from Proxmox VE does,
 * and its users may depend on a server without TLS. It uses the best that a server offers until that server has been
 * verified once, and never less afterward.
 */
import { hostname } from 'node:os';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { type Section, sectionValue, withValues } from '../../config-store/documents/section-document.ts';

/** Key in `domains.cfg`, which the API does not show. The value is `all`, or a list of `<host>/<server>`. */
export const requiredTlsKey = 'tls-required';

/** Each host has its own certificate authorities, so one may trust a server that another cannot verify. */
const entryOf = (server: string): string => `${hostname()}/${server}`;

const tlsKeys: readonly string[] = ['mode', 'secure', 'verify', 'fingerprint'];

export function isTlsRequired(options: ReadonlyMap<string, string>, server: string): boolean {
  const entries = splitList(options.get(requiredTlsKey) ?? '');
  return entries.includes('all') || entries.includes(entryOf(server));
}

/** The settings of a new directory realm apply without a fallback, and so do TLS settings that a user has changed. */
export function withRequiredTls(next: Section, before: Section | undefined): Section {
  if (next.type !== 'ldap' && next.type !== 'ad') return next;
  if (before && tlsKeys.every((key) => sectionValue(next, key) === sectionValue(before, key))) return next;
  return withValues(next, { [requiredTlsKey]: ['all'] });
}

export function withVerifiedServer(section: Section, server: string): Section {
  if (isTlsRequired(new Map(section.lines), server)) return section;
  const entries = [...splitList(sectionValue(section, requiredTlsKey) ?? ''), entryOf(server)];
  return withValues(section, { [requiredTlsKey]: [entries.join(',')] });
}
