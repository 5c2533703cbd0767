/** Implements `AccessControl` on top of the config store. */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { checkFormat } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { membersPath } from '../cluster/members-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { Logger } from '../host/log.ts';
import type { DataPaths } from '../host/paths.ts';
import type { AccessControl, Client, Credentials, Identity, LoginRequest } from './access-control.ts';
import { readTfaConfig, readTokenSecrets, readUserConfig, userCfg } from './access-documents.ts';
import { loginBlockingReason } from './auth/account-status.ts';
import { currentKeys, signingKeyPath } from './auth/cluster-keys.ts';
import { failedLoginLine } from './auth/fail2ban.ts';
import { LoginLimit } from './auth/login-limit.ts';
import { type Clock, type TicketContent, Tickets } from './auth/ticket.ts';
import { readApiToken, secretMatches } from './auth/token-secrets.ts';
import { capabilities } from './capabilities.ts';
import type { LoginResult } from './login-result.ts';
import { groupsOf, privilegesOnAllPaths, privilegesOnPath } from './permissions.ts';
import { canonicalUserId, realmDriver, splitUserId } from './realms/realm.ts';
import { findRealm } from './realms/realm-config.ts';
import type { Verdict } from './realms/verdict.ts';
import { FactorChanges, tfaConfigMarker } from './second-factor/factor-changes.ts';
import {
  type FactorVerdict,
  parseSecondFactorChallenge,
  type SecondFactorChallenge,
  SecondFactors,
} from './second-factor/second-factors.ts';
import { factorsOf } from './second-factor/tfa-config.ts';
import { type Origin, Sessions } from './sessions/sessions.ts';
import { rootUser } from './user-config.ts';

export interface AccessServiceOptions {
  readonly store: ConfigStore;
  readonly paths: DataPaths;
  readonly log: Logger;
  /** Defaults to `Date.now`. */
  readonly clock?: Clock;
  /** File that stores the session list. If undefined, sessions are not listed. */
  readonly sessionFile?: string | undefined;
}

/**
 * Creates the service with the keys that `initializeAccess` generated. Throws RyokanError 'failed' if they
 * are missing or corrupt.
 */
export function createAccessService(options: AccessServiceOptions): AccessService {
  return new AccessService(options);
}

export class AccessService implements AccessControl {
  readonly sessions: Sessions;
  readonly factors: FactorChanges;
  private readonly store: ConfigStore;
  private readonly log: Logger;
  private readonly clock: Clock;
  private tickets: Tickets;
  private readonly limit: LoginLimit;
  private readonly secondFactors: SecondFactors;
  private readonly stopWatch: () => void;

  constructor({ store, paths, log, clock = Date.now, sessionFile }: AccessServiceOptions) {
    this.store = store;
    this.log = log;
    this.clock = clock;
    this.tickets = new Tickets(currentKeys(store, paths), clock);
    this.limit = new LoginLimit(clock);
    this.sessions = new Sessions(store, clock, sessionFile);
    this.factors = new FactorChanges(store, clock);
    this.secondFactors = new SecondFactors(store, clock);
    this.reportProblems();
    const stops = [
      store.watch(userCfg, () => this.reportProblems()),
      ...[signingKeyPath, membersPath].map((path) =>
        store.watch(path, () => {
          this.tickets = new Tickets(currentKeys(store, paths), clock);
        }),
      ),
    ];
    this.stopWatch = () => {
      for (const stop of stops) stop();
    };
  }

  authenticate({ ticket, apiToken, csrfToken }: Credentials, needCsrf: boolean): Identity {
    if (ticket !== undefined && ticket !== '') return this.byTicket(ticket, csrfToken, needCsrf);
    if (apiToken !== undefined) return this.byToken(apiToken);
    throw unauthenticated('No ticket');
  }

  loginOf(user: string, session?: string): () => boolean {
    const isToken = user.includes('!');
    if (session === undefined && !isToken) return () => true;
    const content = { user, session: session ?? '', generation: this.sessions.generation(user) };
    const isStillValid = () =>
      this.blockingReason(user) === undefined && (isToken || this.sessions.isActive(content));
    if (!isStillValid()) throw unauthenticated('invalid PVE ticket');
    return isStillValid;
  }

  async login(request: LoginRequest, client: Client = unknownClient): Promise<LoginResult> {
    const { username, realm, password, challenge, otp } = request;
    const typed = realm === undefined ? username : `${username}@${realm}`;
    const user = canonicalUserId(this.store, this.config, typed);
    if (challenge !== undefined) return this.secondStep(user, challenge, password, client);
    if (looksLikeTicket(password)) return this.renew(user, password, client);
    await this.verifyPassword(user, password, client.remote);
    const question = this.secondFactors.createChallenge(user, client.host);
    if (!question) return this.withoutFactor(user, client);
    if (otp !== undefined) return this.verifySecondFactor(user, `totp:${otp}`, question, client);
    return {
      username: user,
      ticket: this.tickets.challenge(user, this.sessions.generation(user), question),
      CSRFPreventionToken: this.tickets.csrf(user),
      NeedTFA: 1,
    };
  }

  loginVouched(user: string, client: Origin = unknownClient, factor = ''): LoginResult {
    const blockingReason = this.blockingReason(user);
    if (blockingReason !== undefined) throw this.refused(user, client.remote, blockingReason);
    const { remote, agent } = client;
    return this.loggedIn(this.sessions.begin(user, { remote, agent }, factor));
  }

  renewSession(user: string, session: string, client: Origin): LoginResult {
    return this.renewed({ user, session, generation: this.sessions.generation(user) }, client);
  }

  async verifyPassword(user: string, password: string, remote = ''): Promise<void> {
    const wait = this.limit.retryAfterSeconds(user, remote);
    if (wait > 0) {
      throw unauthenticated(`authentication failure - too many failed logins, try again in ${wait} s`);
    }
    const verdict = await this.checkPassword(user, password, remote);
    if (verdict.ok) return this.limit.recordSuccess(user, remote);
    this.limit.recordFailure(user, remote);
    throw this.refused(user, remote, verdict.refusal);
  }

  privileges(user: string, path: string): ReadonlySet<Privilege> {
    return privilegesOnPath(this.config, user, path).set;
  }

  privilegesEverywhere(user: string): ReadonlySet<Privilege> {
    return privilegesOnAllPaths(this.config, user);
  }

  userExists(user: string): boolean {
    return this.config.users.has(user);
  }

  groupsOf(user: string): readonly string[] {
    return groupsOf(this.config, user);
  }

  consoleTicket(user: string, path: string, port: number): string {
    return this.tickets.console(user, path, port);
  }

  checkConsoleTicket(ticket: string, user: string, path: string, port: number, keep = false): boolean {
    return this.tickets.verifyConsole(ticket, user, path, port, !keep);
  }

  /** Stops the store watches and closes the session list. */
  close(): void {
    this.stopWatch();
    this.sessions.close();
  }

  private get config() {
    return readUserConfig(this.store);
  }

  private byTicket(ticket: string, csrfToken: string | undefined, needCsrf: boolean): Identity {
    const content = this.tickets.readLogin(ticket);
    if (!content) throw unauthenticated('invalid PVE ticket');
    const { user, session } = content;
    const blockingReason = this.blockingReason(user);
    if (blockingReason !== undefined) throw unauthenticated(blockingReason);
    if (!this.sessions.isActive(content)) throw unauthenticated('invalid PVE ticket');
    if (needCsrf && (csrfToken === undefined || !this.tickets.verifyCsrf(csrfToken, user))) {
      throw unauthenticated('Permission denied - invalid csrf token');
    }
    this.sessions.used(content);
    const isStillValid = () => this.blockingReason(user) === undefined && this.sessions.isActive(content);
    return { user, isToken: false, session, isStillValid };
  }

  private byToken(text: string): Identity {
    const given = readApiToken(text);
    const blockingReason = this.tokenBlockingReason(given);
    if (given === undefined || blockingReason === 'no such token')
      throw unauthenticated('invalid token value!');
    if (blockingReason !== undefined) throw unauthenticated(blockingReason);
    return {
      user: given.id,
      isToken: true,
      isStillValid: () => this.tokenBlockingReason(given) === undefined,
    };
  }

  private tokenBlockingReason(given: ReturnType<typeof readApiToken>): string | undefined {
    if (!given || !secretMatches(readTokenSecrets(this.store), given)) return 'no such token';
    return loginBlockingReason(this.config, given.id, this.clock())?.text;
  }

  /** Returns why the user may not log in at the moment, or undefined if nothing prevents it. */
  private blockingReason(user: string): string | undefined {
    return loginBlockingReason(this.config, user, this.clock())?.text;
  }

  private renew(user: string, ticket: string, client: Client): LoginResult {
    const content = this.tickets.readLogin(ticket);
    if (content?.user !== user || !this.sessions.isActive(content) || this.blockingReason(user) !== undefined)
      throw unauthenticated('authentication failure');
    return this.renewed(content, client);
  }

  private renewed(content: TicketContent, { remote, agent }: Origin): LoginResult {
    this.sessions.renewed(content, { remote, agent });
    return this.loggedIn(content);
  }

  private loggedIn(content: TicketContent): LoginResult {
    const { user } = content;
    return {
      username: user,
      ticket: this.tickets.login(content),
      CSRFPreventionToken: this.tickets.csrf(user),
      cap: capabilities(this.config, user),
    };
  }

  /**
   * Logs in a user who has no second factor, unless the realm requires one. root@pam is exempt so that it can
   * always be used for recovery.
   */
  private withoutFactor(user: string, client: Client): LoginResult {
    const requiredFactor = findRealm(this.store, splitUserId(user).realm)?.options.get('tfa');
    if (requiredFactor !== undefined && user !== rootUser)
      throw this.refused(
        user,
        client.remote,
        `the realm demands a second factor (${requiredFactor}), and the user has none`,
      );
    return this.loginVouched(user, client);
  }

  private async secondStep(
    user: string,
    ticket: string,
    response: string,
    client: Client,
  ): Promise<LoginResult> {
    const challengeData = this.tickets.readChallenge(ticket, user, this.sessions.generation(user));
    if (challengeData === undefined)
      throw this.refused(user, client.remote, 'invalid or expired tfa challenge');
    return this.verifySecondFactor(user, response, parseSecondFactorChallenge(challengeData), client);
  }

  private async verifySecondFactor(
    user: string,
    response: string,
    question: SecondFactorChallenge,
    client: Client,
  ): Promise<LoginResult> {
    const blockingReason = this.blockingReason(user);
    const verdict: FactorVerdict =
      blockingReason === undefined
        ? await this.secondFactors.verify(user, response, question, client.host)
        : { ok: false, refusal: blockingReason };
    if (!verdict.ok) throw this.refused(user, client.remote, verdict.refusal);
    return this.loginVouched(user, client, verdict.factor);
  }

  /**
   * Logs the reason and returns a generic error, because a specific response would reveal which users exist.
   */
  private refused(user: string, remote: string, reason: string): RyokanError {
    this.log.warn({ user: loggable(user), remote, reason }, 'login refused');
    this.log.warn({ syslogName: 'pvedaemon' }, failedLoginLine(remote, loggable(user), reason));
    return new RyokanError('unauthenticated', msg`[access.authenticationFailure] authentication failure`, {
      context: { reason },
    });
  }

  private async checkPassword(user: string, password: string, remote: string): Promise<Verdict> {
    const refuse = (refusal: string): Verdict => ({ ok: false, refusal });
    if (checkFormat('pve-userid', user) !== undefined) return refuse('no user id');
    const blockingReason = this.blockingReason(user);
    if (blockingReason !== undefined) return refuse(blockingReason);
    if (password === '') return refuse('empty password');
    // A user who set up a second factor on another system must not be able to log in without it.
    const { keys = '' } = this.config.users.get(user) ?? {};
    if (keys.split('!')[0] === tfaConfigMarker && !factorsOf(readTfaConfig(this.store), user))
      return refuse(`user.cfg says that the user has a second factor, and priv/tfa.cfg has none`);
    const { name, realm } = splitUserId(user);
    const config = findRealm(this.store, realm);
    if (!config) return refuse('unknown realm');
    try {
      return await realmDriver(config.type).check(this.store, config, name, password, remote);
    } catch (error) {
      this.log.error({ err: error, user: loggable(user) }, 'a realm could not check a password');
      throw error;
    }
  }

  private reportProblems(): void {
    for (const { line, reason } of this.config.problems) this.log.warn(`user.cfg line ${line}: ${reason}`);
  }
}

/**
 * Returns whether a password looks like a ticket. Real passwords never have this form, and tickets must not
 * reach realms or their logs.
 */
const looksLikeTicket = (text: string): boolean => /^PVE:[^\s:]+:[0-9A-F]{8}::/.test(text);

const unknownClient: Client = { remote: '', agent: '' };

const unauthenticated = (reason: string): RyokanError => new RyokanError('unauthenticated', reason);

/**
 * Hides anything that is not a valid user ID, because users sometimes type their password into the name
 * field.
 */
const loggable = (user: string): string =>
  checkFormat('pve-userid', user) === undefined ? user.slice(0, 64) : '?';
