/** Adds, changes and removes second factors. The caller must check permissions. */
import { randomUUID } from 'node:crypto';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { type AccessState, editAccess, readTfaConfig } from '../access-documents.ts';
import type { Clock } from '../auth/ticket.ts';
import { authorizeManageSubject } from '../delegation.ts';
import { requireUser } from '../users.ts';
import { makeRecoveryKeys } from './recovery.ts';
import { unlock } from './second-factors.ts';
import {
  type FactorEntry,
  type FactorInfo,
  factorsOf,
  hasNoFactors,
  listedKinds,
  listFactors,
  type UserFactors,
  type WebauthnKey,
} from './tfa-config.ts';
import { readTotpUri, stepOfCode } from './totp.ts';
import { type RelyingParty, registrationOptions, verifyWebauthnRegistration } from './webauthn.ts';

/** Value of a user's `keys` field in user.cfg when the factors are stored in priv/tfa.cfg. */
export const tfaConfigMarker = 'x';
/** Maximum number of factors per user, well above normal use. */
const maxFactors = 32;
/** Time allowed for completing a security key registration. */
const registrationTtlMs = 5 * 60_000;
const maxRegistrations = 1000;

interface Registration {
  readonly user: string;
  readonly description: string;
  readonly party: RelyingParty;
  readonly expiresAtMs: number;
}

export class FactorChanges {
  /** Pending security key registrations, keyed by challenge. */
  private readonly registrations = new Map<string, Registration>();

  constructor(
    private readonly store: ConfigStore,
    private readonly clock: Clock,
  ) {}

  /**
   * Adds a TOTP key. Requires a currently valid `code`, so that users cannot lock themselves out with a key
   * that their app did not save.
   */
  async addTotp(
    user: string,
    uri: string,
    code: string,
    description: string,
    author: string,
  ): Promise<string> {
    const step = stepOfCode(readTotpUri(uri), code, this.clock());
    if (step === undefined)
      throw new ParameterError({
        value: msg`[access.totpCodeWrong] the code does not match the key; check the clocks of both devices`,
      });
    // Record the time step so that the confirmation code cannot be reused.
    return this.add(user, 'totp', description, { totp: uri, 'last-count': step }, author);
  }

  /** Creates recovery keys. Existing keys are never replaced and must be removed first. */
  async addRecovery(user: string, author: string): Promise<string[]> {
    const { keys, recovery } = makeRecoveryKeys(this.now());
    await this.edit(user, author, (factors) => {
      if (factors.recovery)
        throw new RyokanError(
          'exists',
          msg`[access.recoveryKeysExist] user '${user}' already has recovery keys; remove them to create new ones`,
        );
      factors.recovery = recovery;
    });
    return keys;
  }

  /** Starts registering a security key. Returns the options for the browser as JSON. */
  async beginKey(party: RelyingParty, user: string, description: string): Promise<string> {
    const factors = factorsOf(readTfaConfig(this.store), user);
    const options = await registrationOptions(party, user, factors);
    const now = this.clock();
    for (const [challenge, registration] of this.registrations)
      if (registration.expiresAtMs < now) this.registrations.delete(challenge);
    if (this.registrations.size >= maxRegistrations)
      throw new RyokanError(
        'unavailable',
        msg`[access.tooManyRegistrations] too many security keys are being added; try again in a few minutes`,
      );
    const { challenge } = options.publicKey;
    this.registrations.set(challenge, { user, description, party, expiresAtMs: now + registrationTtlMs });
    return JSON.stringify(options);
  }

  /** Completes a security key registration and returns the ID of the new factor. */
  async finishKey(user: string, challenge: string, response: string, author: string): Promise<string> {
    const registration = this.registrations.get(challenge);
    this.registrations.delete(challenge);
    if (registration?.user !== user || registration.expiresAtMs < this.clock())
      throw new ParameterError({
        challenge: msg`[access.challengeExpired] unknown or expired challenge; start again`,
      });
    const key = await verifyWebauthnRegistration(registration.party, challenge, response);
    return this.add(user, 'webauthn', registration.description, key, author);
  }

  async change(
    user: string,
    id: string,
    change: { readonly description?: string | undefined; readonly enable?: boolean | undefined },
    author: string,
  ): Promise<void> {
    await this.edit(user, author, (factors) => {
      if (id === 'recovery')
        throw new ParameterError({
          id: msg`[access.recoveryKeysFixed] recovery keys cannot be changed, only removed`,
        });
      const entry = entriesOf(factors).find((candidate) => candidate.id === id);
      if (!entry) throw noSuchFactor(user, id);
      if (change.description !== undefined) entry.description = change.description;
      if (change.enable === true) delete entry.enable;
      if (change.enable === false) entry.enable = false;
    });
  }

  async remove(user: string, id: string, author: string): Promise<void> {
    await this.edit(user, author, (factors) => {
      if (id === 'recovery' && factors.recovery) {
        delete factors.recovery;
        return;
      }
      const kind = listedKinds.find((candidateKind) =>
        factors[candidateKind]?.some((entry) => entry.id === id),
      );
      if (!kind) throw noSuchFactor(user, id);
      const list: FactorEntry<unknown>[] = factors[kind] ?? [];
      list.splice(
        list.findIndex((entry) => entry.id === id),
        1,
      );
      if (list.length === 0) delete factors[kind];
      // The TOTP lock is obsolete once the last TOTP key is removed.
      if (kind === 'totp' && !factors.totp) delete factors['totp-locked'];
    });
  }

  /** Returns true if the user's factors were locked. */
  unlock(user: string, author: string): Promise<boolean> {
    return editAccess(this.store, author, ({ before, config, tfa }) => {
      requireUser(config, user);
      authorizeManageSubject(before, author, user);
      const factors = factorsOf(tfa, user);
      return factors !== undefined && unlock(factors);
    });
  }

  private async add(
    user: string,
    kind: 'totp' | 'webauthn',
    description: string,
    entry: FactorEntry<WebauthnKey>['entry'] | { totp: string; 'last-count': number },
    author: string,
  ): Promise<string> {
    const id = randomUUID();
    await this.edit(user, author, (factors) => {
      if (listFactors(factors).length >= maxFactors)
        throw new RyokanError(
          'state',
          msg`[access.tooManyFactors] user '${user}' already has ${maxFactors} second factors; remove some first`,
        );
      const list = (factors[kind] ?? []) as FactorEntry<unknown>[];
      list.push({ id, description, created: this.now(), entry });
      Object.assign(factors, { [kind]: list });
    });
    return id;
  }

  /** Edits a user's factors and keeps the `keys` field in user.cfg in sync. */
  private edit(user: string, author: string, change: (factors: UserFactors) => void): Promise<void> {
    return editAccess(this.store, author, ({ before, config, tfa }: AccessState) => {
      const entry = requireUser(config, user);
      authorizeManageSubject(before, author, user);
      const factors = factorsOf(tfa, user) ?? {};
      change(factors);
      if (hasNoFactors(factors)) {
        delete tfa.users[user];
        if (entry.keys === tfaConfigMarker) entry.keys = '';
      } else {
        tfa.users[user] = factors;
        if (entry.keys === '') entry.keys = tfaConfigMarker;
      }
    });
  }

  private now(): number {
    return Math.floor(this.clock() / 1000);
  }
}

/** Removes all factors of a user, with their locks, and returns them. */
export function removeAllFactors({ config, tfa }: AccessState, user: string): FactorInfo[] {
  const removed = listFactors(factorsOf(tfa, user));
  delete tfa.users[user];
  // A marker without factors would refuse every login.
  const entry = requireUser(config, user);
  if (entry.keys.split('!')[0] === tfaConfigMarker) entry.keys = '';
  return removed;
}

const entriesOf = (factors: UserFactors): FactorEntry<unknown>[] =>
  listedKinds.flatMap((kind) => (factors[kind] ?? []) as FactorEntry<unknown>[]);

/** Returns the factor, or throws RyokanError 'not-found'. */
export function requireFactor(factors: UserFactors | undefined, user: string, id: string): FactorInfo {
  const found = listFactors(factors).find((factor) => factor.id === id);
  if (!found) throw noSuchFactor(user, id);
  return found;
}

const noSuchFactor = (user: string, id: string): RyokanError =>
  new RyokanError('not-found', msg`[access.noFactor] no such tfa entry '${id}' of user '${user}'`);
