/**
 * Builds the audit log record for an API call: user, operation, client address and result. Secrets are never
 * recorded.
 */
import { createHmac } from 'node:crypto';
import { auditedAs } from '@ryokan/api/audited.ts';
import { isPrematureConfirmation, messageOf, RyokanError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import { hasPrivateKey } from '@ryokan/api/schema/ssh-keys.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import type { AuditEvent, AuditResult } from '../access/audit/audit-record.ts';
import { boundedCache } from '../util/bounded-cache.ts';
import { hideCredentials } from '../util/url-credentials.ts';
import type { RequestHead } from './request.ts';

/** Details that the dispatcher collects while it handles a call. */
export interface CallAuditInfo {
  user?: string;
  session?: string | undefined;
  /** Address of the client. */
  remote?: string;
  method?: Method;
  params?: Readonly<Record<string, unknown>>;
  upid?: string;
  /** True if the call only previews its changes. */
  isDryRun?: boolean;
  error?: unknown;
}

/**
 * Maximum number of refusals recorded per minute and address for unauthenticated callers. Further refusals
 * are only counted.
 */
const refusalsPerMinute = 30;
const maxAddresses = 1000;
const maxValueLength = 200;
const maxReasonLength = 500;

export class AuditTrail {
  private readonly refusals = boundedCache<string, { since: number; count: number; skipped: number }>(
    maxAddresses,
  );

  /**
   * `key` is the HMAC key for digests of confidential values. It prevents short values from being recovered
   * by brute force.
   */
  constructor(
    private readonly add: (event: AuditEvent) => void,
    private readonly key: Buffer,
  ) {}

  /** Records mutating calls and refusals. Successful reads are not recorded. */
  record(head: RequestHead, remote: string, trail: CallAuditInfo): void {
    const { user = '', session, method, params, upid, error } = trail;
    const result = resultOf(error);
    if ((trail.isDryRun && result !== 'refused') || isPrematureConfirmation(error)) return;
    if (!shouldRecord(head, method, result, user)) return;
    const skipped = result === 'refused' && !session ? this.countRefusal(remote) : 0;
    if (skipped === undefined) return;
    const by = user || claimedUser(method, params);
    this.add({
      user: by,
      from: remote,
      agent: head.agent?.slice(0, maxValueLength),
      session,
      method: head.method,
      path: pathOf(head.url),
      operation: method?.id,
      params: method && params && by !== unknownUser ? withoutSecrets(method, params, this.key) : undefined,
      result,
      reason: reasonOf(error),
      upid,
      ...(skipped > 0 ? { skipped } : {}),
    });
  }

  /**
   * Counts a refusal. Returns the number of earlier refusals that were not logged, or undefined if this
   * refusal must not be logged either.
   */
  private countRefusal(remote: string): number | undefined {
    const now = Date.now();
    const known = this.refusals.get(remote);
    if (known && now - known.since < 60_000) {
      known.count++;
      if (known.count <= refusalsPerMinute) return 0;
      known.skipped++;
      return undefined;
    }
    this.refusals.set(remote, { since: now, count: 1, skipped: 0 });
    return known?.skipped ?? 0;
  }
}

function resultOf(error: unknown): AuditResult {
  if (error === undefined) return 'ok';
  const isRefusal = error instanceof RyokanError && ['unauthenticated', 'forbidden'].includes(error.code);
  return isRefusal ? 'refused' : 'failed';
}

function shouldRecord(
  head: RequestHead,
  method: Method | undefined,
  result: AuditResult,
  user: string,
): boolean {
  // The first phase of an upload only validates the request. The second phase makes the change.
  if (head.upload?.phase === 'begin' && result === 'ok') return false;
  // Ignore reads without credentials, which the UI sends before login. Record invalid tickets and missing
  // permissions.
  if (head.method === 'GET') return result === 'refused' && (user !== '' || hasCredentials(head));
  return ['POST', 'PUT', 'DELETE'].includes(head.method) && (method !== undefined || result === 'refused');
}

const hasCredentials = (head: RequestHead): boolean =>
  head.authorization !== undefined || /PVEAuthCookie=[^;\s]/.test(head.cookie ?? '');

/** Placeholder for a login name that is not a valid user ID. */
const unknownUser = '?';

/**
 * Returns the user named in a login request, which has no authenticated caller yet. Only valid user IDs are
 * kept, because users sometimes type their password into the name field.
 */
function claimedUser(method: Method | undefined, params: Readonly<Record<string, unknown>> = {}): string {
  if (method?.id === 'access.loginLinkRedeem') return 'root@pam';
  if (method?.id !== 'access.login') return '';
  const { username, realm } = params;
  const name = typeof realm === 'string' ? `${String(username)}@${realm}` : String(username);
  return /^[^\s:/]{1,60}@[A-Za-z][\w.-]{1,31}$/.test(name) ? name : unknownUser;
}

/**
 * Replaces newlines and other control characters with spaces and truncates the string, so that it is safe to
 * log.
 */
const sanitize = (text: string, length: number): string =>
  text
    .replace(/\p{Cc}+/gu, ' ')
    .trim()
    .slice(0, length);

function reasonOf(error: unknown): string | undefined {
  if (error === undefined) return undefined;
  const reason = error instanceof RyokanError ? error.context.reason : undefined;
  return sanitize(hideCredentials(typeof reason === 'string' ? reason : messageOf(error)), maxReasonLength);
}

function pathOf(url: string): string {
  const path = sanitize(url.split('?')[0] ?? '', 1024);
  return path.replace(/^\/api2\/\w+/, '') || '/';
}
const hidden = '***';

/**
 * Returns the parameters in a form that is safe to log. Omits path parameters, masks secret and unknown
 * values, replaces confidential values with digests and truncates long values.
 */
export function withoutSecrets(
  method: Method,
  params: Readonly<Record<string, unknown>>,
  key: Buffer,
): Record<string, unknown> | undefined {
  const properties = method.params.properties as Readonly<Record<string, TSchema>>;
  const shown = Object.entries(params)
    .filter(([key]) => !method.path.includes(`{${key}}`))
    .slice(0, 100)
    .map(([name, value]) => {
      const schema = Object.hasOwn(properties, name) ? properties[name] : undefined;
      // Users paste a private key instead of the public one by mistake, and refused requests are logged too.
      const isPrivateKey = typeof value === 'string' && hasPrivateKey(value);
      const kind = !schema || isPrivateKey ? 'hidden' : auditedAs(name, schema);
      const shown = kind === 'hidden' ? hidden : kind === 'digest' ? digestOf(value, key) : shortened(value);
      return [sanitize(name, 64), shown] as const;
    });
  return shown.length > 0 ? Object.fromEntries(shown) : undefined;
}

const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));

/** Returns a keyed digest, which lets readers of the log tell whether two values are equal. */
function digestOf(value: unknown, key: Buffer): string {
  const text = textOf(value);
  const digest = createHmac('sha256', key).update(text).digest('hex').slice(0, 32);
  return `digest ${digest} (${text.length} characters)`;
}

function shortened(value: unknown): unknown {
  if (typeof value === 'number' || typeof value === 'boolean' || value === null) return value;
  const safe = hideCredentials(textOf(value));
  return safe.length > maxValueLength
    ? `${safe.slice(0, maxValueLength)}… (${safe.length} characters)`
    : safe;
}
