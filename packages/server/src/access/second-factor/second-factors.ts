/**
 * The second step of a login. Issues a challenge to a user whose password was correct and verifies the
 * response. Failures are counted per user, not per address. Only a client that knows the password gets this
 * far, so other clients cannot lock the user out.
 */

import { randomUUID } from 'node:crypto';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { boundedCache } from '../../util/bounded-cache.ts';
import { editAccess, readTfaConfig } from '../access-documents.ts';
import type { Clock } from '../auth/ticket.ts';
import { remainingKeys, useRecoveryKey } from './recovery.ts';
import { factorsOf, isEnabled, type UserFactors } from './tfa-config.ts';
import { lastCountOf, readTotpUri, stepOfCode, uriOf } from './totp.ts';
import { relyingParty, verifyWebauthnAssertion, webauthnRequestOptions } from './webauthn.ts';

/** The challenge that clients read from the ticket when a second factor is required. */
export interface SecondFactorChallenge {
  /** Unique ID of this challenge. */
  readonly id: string;
  readonly totp?: true;
  /** Indexes of the unused recovery keys. Absent if the user has no recovery keys configured. */
  readonly recovery?: readonly number[];
  readonly webauthn?: NonNullable<ReturnType<typeof webauthnRequestOptions>>;
}

export type FactorVerdict =
  | { readonly ok: true; readonly factor: 'totp' | 'webauthn' | 'recovery' }
  | { readonly ok: false; readonly refusal: string };

/** Number of consecutive wrong codes after which TOTP is locked. */
export const totpLimit = 8;
/** Number of consecutive failures of any kind after which second factors are locked for `lockSeconds`. */
const maxTotalFailures = 100;
const lockSeconds = 3600;
/**
 * Maximum number of users whose failures are tracked. An attacker would need this many valid passwords to
 * overflow the map.
 */
const maxTrackedUsers = 10_000;

interface Failures {
  totp: number;
  any: number;
}

export class SecondFactors {
  private readonly failures = boundedCache<string, Failures>(maxTrackedUsers);
  /**
   * IDs of successfully answered challenges, mapped to the time (in seconds) after which they can be
   * forgotten.
   */
  private readonly answered = new Map<string, number>();

  constructor(
    private readonly store: ConfigStore,
    private readonly clock: Clock,
  ) {}

  /**
   * Returns the challenge for the user, or undefined if the password is sufficient. See `relyingParty` for
   * `host`.
   */
  createChallenge(user: string, host: string | undefined): SecondFactorChallenge | undefined {
    const factors = factorsOf(readTfaConfig(this.store), user);
    if (!factors || !requiresSecondFactor(factors)) return undefined;
    const party = relyingParty(this.store, host);
    const webauthn = party && webauthnRequestOptions(party, factors);
    return {
      id: randomUUID(),
      ...(factors.totp?.some(isEnabled) ? { totp: true } : {}),
      ...(factors.recovery ? { recovery: remainingKeys(factors.recovery) } : {}),
      ...(webauthn ? { webauthn } : {}),
    };
  }

  /**
   * Verifies a response of the form `<kind>:<answer>`. On success, neither the response nor its challenge can
   * be used for another login.
   */
  async verify(
    user: string,
    answer: string,
    question: SecondFactorChallenge,
    host: string | undefined,
  ): Promise<FactorVerdict> {
    const factors = factorsOf(readTfaConfig(this.store), user);
    if (!factors) return refuse('the user has no second factor any more');
    if (this.answered.has(question.id)) return refuse('this question was answered already');
    const locked = factors['tfa-locked-until'] ?? 0;
    const colon = answer.indexOf(':');
    const [kind, value] = [answer.slice(0, colon), answer.slice(colon + 1).trim()];
    if (locked > this.now() && kind !== 'recovery') return refuse('second factors are locked');
    const verdict = await this.verifyByKind(kind, { user, value, factors, question, host });
    if (verdict.ok) {
      this.markAnswered(question.id);
      this.failures.delete(user);
    } else await this.countFailure(user, kind);
    return verdict;
  }

  private verifyByKind(kind: string, attempt: FactorAttempt): Promise<FactorVerdict> | FactorVerdict {
    if (kind === 'totp') return this.totp(attempt);
    if (kind === 'recovery') return this.recovery(attempt);
    if (kind === 'webauthn') return this.webauthn(attempt);
    return refuse(`second factor of kind '${kind.slice(0, 16)}' is not supported`);
  }

  private async totp({ user, value, factors }: FactorAttempt): Promise<FactorVerdict> {
    if (factors['totp-locked']) return refuse('TOTP is locked after too many wrong codes');
    // Check the code and mark it as used in one transaction, so that only one of two concurrent logins with
    // the same code succeeds.
    const refusal = await editAccess(this.store, user, ({ tfa }) => {
      for (const factor of (factorsOf(tfa, user)?.totp ?? []).filter(isEnabled)) {
        const uri = uriOf(factor.entry);
        const step = stepOfCode(readTotpUri(uri), value, this.clock());
        if (step === undefined) continue;
        if (step <= lastCountOf(factor.entry)) return 'this code was used already';
        factor.entry = { totp: uri, 'last-count': step };
        return undefined;
      }
      return 'wrong code';
    });
    return refusal === undefined ? { ok: true, factor: 'totp' } : refuse(refusal);
  }

  private async recovery({ user, value }: FactorAttempt): Promise<FactorVerdict> {
    const isValid = await editAccess(this.store, user, ({ tfa }) => {
      const factors = factorsOf(tfa, user);
      if (!factors?.recovery || !useRecoveryKey(factors.recovery, value)) return false;
      unlock(factors);
      return true;
    });
    return isValid ? { ok: true, factor: 'recovery' } : refuse('wrong or used recovery key');
  }

  private async webauthn({ user, value, factors, question, host }: FactorAttempt): Promise<FactorVerdict> {
    const party = relyingParty(this.store, host);
    const challenge = question.webauthn?.publicKey.challenge;
    const found =
      party && challenge ? await verifyWebauthnAssertion(party, factors, challenge, value) : undefined;
    if (!found) return refuse('the answer of the security key does not fit');
    await editAccess(this.store, user, ({ tfa }) => {
      const key = factorsOf(tfa, user)?.webauthn?.find(({ id }) => id === found.key.id);
      if (key) key.entry = { ...key.entry, counter: found.counter };
    });
    return { ok: true, factor: 'webauthn' };
  }

  private async countFailure(user: string, kind: string): Promise<void> {
    const count = this.failures.get(user) ?? { totp: 0, any: 0 };
    count.any++;
    if (kind === 'totp') count.totp++;
    this.failures.set(user, count);
    const [lockTotp, lockAll] = [count.totp >= totpLimit, count.any >= maxTotalFailures];
    if (!lockTotp && !lockAll) return;
    await editAccess(this.store, user, ({ tfa }) => {
      const factors = factorsOf(tfa, user);
      if (!factors) return;
      if (lockTotp && factors.totp?.length) factors['totp-locked'] = true;
      if (lockAll) factors['tfa-locked-until'] = this.now() + lockSeconds;
    });
    this.failures.set(user, { totp: lockTotp ? 0 : count.totp, any: lockAll ? 0 : count.any });
  }

  private markAnswered(id: string): void {
    const now = this.now();
    for (const [other, end] of this.answered) if (end < now) this.answered.delete(other);
    // Keep the ID for longer than any challenge is valid.
    this.answered.set(id, now + lockSeconds);
  }

  private now(): number {
    return Math.floor(this.clock() / 1000);
  }
}

interface FactorAttempt {
  readonly user: string;
  readonly value: string;
  readonly factors: UserFactors;
  readonly question: SecondFactorChallenge;
  readonly host: string | undefined;
}

/**
 * Returns whether the user must provide a second factor. Disabled factors do not count. Factors of an
 * unsupported kind do count, but the user needs a factor of a supported kind to complete the login.
 */
export function requiresSecondFactor(factors: UserFactors): boolean {
  const listed = [factors.totp, factors.webauthn, factors.u2f, factors.yubico].flatMap((list) => list ?? []);
  return factors.recovery !== undefined || listed.some(isEnabled);
}

/** Clears all locks. Returns true if any was set. */
export function unlock(factors: UserFactors): boolean {
  const wasLocked = factors['totp-locked'] === true || factors['tfa-locked-until'] !== undefined;
  delete factors['totp-locked'];
  delete factors['tfa-locked-until'];
  return wasLocked;
}

const refuse = (refusal: string): FactorVerdict => ({ ok: false, refusal });

/** Validates the challenge taken from a second-factor ticket. Throws 'unauthenticated' if it is malformed. */
export function parseSecondFactorChallenge(value: unknown): SecondFactorChallenge {
  if (typeof value === 'object' && value !== null && typeof (value as SecondFactorChallenge).id === 'string')
    return value as SecondFactorChallenge;
  throw new RyokanError('unauthenticated', msg`[access.invalidChallenge] invalid tfa challenge`);
}
