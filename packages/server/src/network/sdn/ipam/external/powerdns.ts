/** Adds and removes single records on a PowerDNS server. */
import { parseIp } from '@ryokan/api/ip-address.ts';
import { msg } from '@ryokan/api/text.ts';
import type { DnsServer } from '../../model.ts';
import { canonicalIp } from '../state.ts';
import { jsonClient, RecordError, requireList } from './http.ts';

interface RecordSet {
  readonly name: string;
  readonly type: string;
  readonly ttl: number;
  readonly records: { readonly content: string; readonly disabled: boolean }[];
}

const defaultTtlSeconds = 14_400;

export function reverseName(ip: string): string {
  const address = parseIp(ip);
  return address?.family === 6
    ? `${[...address.value.toString(16).padStart(32, '0')].reverse().join('.')}.ip6.arpa.`
    : `${ip.split('.').reverse().join('.')}.in-addr.arpa.`;
}

export async function setDnsRecord(
  server: DnsServer,
  { name, type, content }: Readonly<Record<'name' | 'type' | 'content', string>>,
  isWanted: boolean,
  signal: AbortSignal,
): Promise<void> {
  const request = jsonClient(server, { 'x-api-key': server.key }, signal);
  const [zone] = requireList(await request<{ id: string; name: string }[]>('GET', '/zones?dnssec=false'))
    .filter((candidate) => `.${name}`.endsWith(`.${candidate.name.toLowerCase()}`))
    .sort((a, b) => b.name.length - a.name.length);
  if (!zone && !isWanted) return;
  if (!zone) throw new RecordError('failed', msg('sdnIpam.noDnsZone')`the server has no zone for ${name}`);
  // A change replaces the whole record set. The filter `rrset_name` would hide its disabled records.
  const path = `/zones/${zone.id}`;
  const existing = requireList((await request<{ rrsets: RecordSet[] }>('GET', path))?.rrsets).find(
    (set) => set.name.toLowerCase() === name && set.type === type,
  );
  const others = (existing?.records ?? []).filter((record) => canonicalIp(record.content) !== content);
  const records = isWanted ? [...others, { content, disabled: false }] : others;
  const ttl = existing && others.length > 0 ? existing.ttl : (server.ttl ?? defaultTtlSeconds);
  await request('PATCH', path, {
    rrsets: [{ name, type, ttl, records, changetype: records.length > 0 ? 'REPLACE' : 'DELETE' }],
  });
}
