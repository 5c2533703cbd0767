/**
 * A session ID begins with the time of its login. The ID is signed, survives renewals and is forwarded with each call,
 * so every node can tell the age of a login without shared state.
 */
import { randomBytes } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import { msg } from '@ryokan/api/text.ts';
import { maxClockSkewSeconds } from '../auth/ticket.ts';

const recentLoginMinutes = 15;

export const newSessionId = (nowSeconds: number): string =>
  nowSeconds.toString(16).padStart(8, '0') + randomBytes(8).toString('hex');

/** API tokens and root's command line have no session, and always pass. The error is not a 401, which ends a session. */
export function assertRecentLogin(
  { needsRecentLogin: rule }: Method,
  params: Readonly<Record<string, unknown>>,
  session: string | undefined,
): void {
  if (session === undefined || !rule) return;
  if (rule !== true && rule.every((name) => params[name] === undefined)) return;
  const ageSeconds = Date.now() / 1000 - Number.parseInt(session.slice(0, 8), 16);
  if (ageSeconds >= -maxClockSkewSeconds && ageSeconds < recentLoginMinutes * 60) return;
  throw new RyokanError(
    'forbidden',
    msg`[access.loginNotRecent] this action needs a login within the last ${recentLoginMinutes} minutes, and renewing a ticket does not count. Log in again and repeat it`,
  );
}
