/**
 * Stores the certificate authority's advice on when to order next: the renewal window of a certificate
 * (RFC 9773), which it moves forward before a revocation, and the end of a rate limit. Times are in ms since the epoch.
 */
import type { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { retryAfterMs } from '../../host/net/retry-after.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import { renewalTime } from '../web-certificate.ts';
import { acmeRequest, parseJsonObject } from './directory.ts';
import { accountOfNode } from './node-config.ts';
import { maxRetryAfterMs } from './pacing.ts';

interface RenewalInfo {
  readonly fingerprint: string;
  readonly nextQuery: number;
  /** Absent if the server has not suggested a window. */
  readonly renewAt?: number | undefined;
}

const hourMs = 3600_000;
const dayMs = 24 * hourMs;

const infoFile = defineStateFile<RenewalInfo, string>({
  path: (pki) => join(pki, 'renewal-info.json'),
  schema: Type.Object({ nextQuery: Type.Number(), renewAt: Type.Optional(Type.Number()) }),
  onDamage: 'reset',
  mode: 0o600,
});

/** A separate file, because tasks write it while the daemon writes the other one. */
export const rateLimitFile = defineStateFile<{ readonly retryAt: number }, string>({
  path: (pki) => join(pki, 'rate-limit.json'),
  schema: Type.Object({ retryAt: Type.Number() }),
  onDamage: 'reset',
  mode: 0o600,
});

/** A time that is further ahead than `maxMs` was recorded under a wrong clock. */
const isAhead = (time: number, now: number, maxMs: number): boolean => time > now && time - now <= maxMs;

export const isRateLimited = (pki: string, now: number): boolean =>
  isAhead(rateLimitFile.read(pki)?.retryAt ?? 0, now, maxRetryAfterMs);

function infoOf(pki: string, leaf: X509Certificate): RenewalInfo | undefined {
  const info = infoFile.read(pki);
  return info?.fingerprint === leaf.fingerprint256 ? info : undefined;
}

/** A window cannot delay the renewal into the last quarter of the lifetime, which is left for retries. */
export function plannedRenewal(pki: string, leaf: X509Certificate): number {
  const latest = (Date.parse(leaf.validFrom) + 3 * Date.parse(leaf.validTo)) / 4 - hourMs;
  const renewAt = infoOf(pki, leaf)?.renewAt;
  return renewAt === undefined ? renewalTime(leaf) : Math.min(renewAt, latest);
}

/** Returns the value for `replaces` in an order, if the server is known to support it. */
export const replacedId = (pki: string, leaf: X509Certificate): string | undefined =>
  infoOf(pki, leaf)?.renewAt === undefined ? undefined : certificateId(leaf);

/** Joins the authority key identifier and the serial number (RFC 9773, section 4.1). */
export function certificateId({
  raw,
  serialNumber,
}: Pick<X509Certificate, 'raw' | 'serialNumber'>): string | undefined {
  // Node.js does not expose the extension. In DER it is: OID 2.5.29.35, OCTET STRING, SEQUENCE, [0] keyIdentifier.
  const header = /0603551d2304(?:81|82..)?..30(?:81|82..)?..80(..)/.exec(raw.toString('hex'));
  if (!header) return undefined;
  const start = (header.index + header[0].length) / 2;
  const keyId = raw.subarray(start, start + Number.parseInt(header[1] ?? '', 16));
  // A positive DER integer whose first bit is set starts with a zero byte.
  const serial = Buffer.from(serialNumber.replace(/^[89a-f]/i, '00$&'), 'hex');
  return `${keyId.toString('base64url')}.${serial.toString('base64url')}`;
}

/** Queries the window if that is due. After a failure, the previous window or the usual renewal time applies. */
export async function refreshRenewalInfo(
  store: ConfigStore,
  node: string,
  pki: string,
  leaf: X509Certificate,
  now: number,
): Promise<void> {
  const known = infoOf(pki, leaf);
  if (now > Date.parse(leaf.validTo) || isAhead(known?.nextQuery ?? 0, now, dayMs)) return;
  const attempt = { ...known, fingerprint: leaf.fingerprint256, nextQuery: now + 6 * hourMs };
  // Recorded first, so that a node with a full disk does not query every few seconds.
  await infoFile.write(pki, attempt);
  const result = await queryWindow(store, node, leaf).catch(() => undefined);
  if (!result) return;
  await infoFile.write(pki, {
    ...attempt,
    renewAt: result.renewAt ?? known?.renewAt,
    ...(result.delayMs > 0 ? { nextQuery: now + Math.min(Math.max(result.delayMs, 60_000), dayMs) } : {}),
  });
}

async function queryWindow(store: ConfigStore, node: string, leaf: X509Certificate) {
  // Only root@pam can register an account, and with it the address of the server.
  const get = (url: string) => acmeRequest(store, url, { method: 'GET', reach: 'any', timeoutMs: 10_000 });
  const base = parseJsonObject((await get(accountOfNode(store, node).directory)).body)?.renewalInfo;
  const id = certificateId(leaf);
  if (typeof base !== 'string' || !id) return undefined;
  const { status, headers, body } = await get(`${base.replace(/\/$/, '')}/${id}`);
  const window: Record<string, unknown> = { ...Object(parseJsonObject(body)?.suggestedWindow) };
  const [start, end] = [Date.parse(String(window.start)), Date.parse(String(window.end))];
  // The fingerprint picks a random point of the window that stays the same with each query.
  const fraction = Number.parseInt(leaf.fingerprint256.replace(':', ''), 16) / 0x10000;
  return {
    renewAt: status === 200 && start < end ? Math.floor(start + fraction * (end - start)) : undefined,
    delayMs: retryAfterMs(headers['retry-after']),
  };
}
