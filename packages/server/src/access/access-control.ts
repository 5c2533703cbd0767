/**
 * The authentication and permission interface that the API kernel uses. It is implemented in
 * access-service.ts.
 */

import type { Privilege } from '@ryokan/api/privileges.ts';
import type { LoginResult } from './login-result.ts';
import type { FactorChanges } from './second-factor/factor-changes.ts';
import type { Origin, Sessions } from './sessions/sessions.ts';

export interface Identity {
  /** `user@realm`, or `user@realm!token` for an API token. */
  readonly user: string;
  readonly isToken: boolean;
  /** Session that the ticket belongs to. Undefined for an API token. */
  readonly session?: string;
  /**
   * Returns whether the session or token is still valid. A ticket expires after two hours, but a session can
   * be extended by renewing the ticket.
   */
  readonly isStillValid: () => boolean;
}

/** The client that is attempting to log in. */
export interface Client extends Origin {
  /**
   * Value of the `Host` header. It is needed because security keys are bound to the host name of the Web UI.
   */
  readonly host?: string | undefined;
}

export interface LoginRequest {
  readonly username: string;
  readonly realm?: string | undefined;
  /**
   * The password or a still valid ticket. If `challenge` is set, this is the second-factor response instead:
   * `totp:123456`, `recovery:…` or `webauthn:{…}`.
   */
  readonly password: string;
  /** Ticket returned by the first step of a two-factor login. */
  readonly challenge?: string | undefined;
  /** TOTP code that older clients send together with the password. */
  readonly otp?: string | undefined;
}

export interface Credentials {
  /** Decoded value of the PVEAuthCookie, or undefined if there is no cookie. */
  readonly ticket?: string | undefined;
  /** `user@realm!id=secret` from `Authorization: PVEAPIToken…`. */
  readonly apiToken?: string | undefined;
  readonly csrfToken?: string | undefined;
}

/** Looks up users and their groups. `authorize` needs this for permission rules that refer to users. */
export interface UserDirectory {
  userExists(user: string): boolean;
  /** Returns the groups of a user, or an empty list for an unknown user or a token. */
  groupsOf(user: string): readonly string[];
}

export interface AccessControl extends UserDirectory {
  /**
   * Validates a ticket or API token. Set `needCsrf` for mutating methods, which require a matching CSRF token
   * along with a ticket. Throws RyokanError 'unauthenticated' with the HTTP reason phrase as its message
   * (`No ticket`, `invalid PVE ticket`, …). It is synchronous because it runs before every request.
   */
  authenticate(credentials: Credentials, needCsrf: boolean): Identity;
  /**
   * Checks the login of a caller that another cluster node has authenticated. Returns a function that works
   * like `Identity.isStillValid`. Throws 'unauthenticated' if the login has already ended. A caller with
   * neither a session nor a token is always valid.
   */
  loginOf(user: string, session?: string): () => boolean;
  /**
   * Performs a password login, the second step of a two-factor login, or a renewal with a valid ticket as the
   * password. Throws 'unauthenticated' on failure. Failures are counted per client address.
   */
  login(request: LoginRequest, client?: Client): Promise<LoginResult>;
  /**
   * Starts a session for a user who has been authenticated by the realm's provider. `factor` names the second
   * factor that was used. Throws 'unauthenticated' if the user is disabled or expired.
   */
  loginVouched(user: string, client?: Origin, factor?: string): LoginResult;
  /** Issues a new ticket for a session. The caller must have just verified that session. */
  renewSession(user: string, session: string, client: Origin): LoginResult;
  readonly sessions: Sessions;
  readonly factors: FactorChanges;
  /**
   * Verifies that the user is enabled and the password is correct. Throws 'unauthenticated', like `login`.
   */
  verifyPassword(user: string, password: string, remote?: string): Promise<void>;
  /**
   * Returns the privileges on an ACL path. A token's privileges are limited to those of its user. root@pam
   * has all privileges.
   */
  privileges(user: string, path: string): ReadonlySet<Privilege>;
  /**
   * Returns the privileges that the user has on every ACL path. Callers can skip the per-path checks for
   * them.
   */
  privilegesEverywhere(user: string): ReadonlySet<Privilege>;
  /**
   * Issues a console ticket (`PVEVNC:…`) that is bound to a user, ACL path and port and is valid for 30
   * seconds.
   */
  consoleTicket(user: string, path: string, port: number): string;
  /**
   * Returns whether the ticket was issued for exactly this user, path and port and has not expired. The check
   * consumes the ticket unless `keep` is set.
   */
  checkConsoleTicket(ticket: string, user: string, path: string, port: number, keep?: boolean): boolean;
  close(): void;
}
