/** The identity and permissions of an authenticated caller, for code below the API that filters or authorizes. */
import type { Privilege } from '@ryokan/api/privileges.ts';

export interface Caller {
  /** `user@realm`, or `user@realm!token` for an API token. */
  readonly user: string;
  /** True for root@pam itself (not its tokens). */
  readonly isRoot: boolean;
  /**
   * Returns whether the request's credentials are still valid. Use this for work that continues after the
   * response has started.
   */
  isLoggedIn(): boolean;
  /**
   * Returns whether the caller's session or API token is still valid. Use this for work that can outlive a
   * ticket.
   */
  isStillValid(): boolean;
  /**
   * Returns whether the caller has all of `privileges` on this ACL path, or at least one of them if `any` is
   * set.
   */
  can(path: string, privileges: readonly Privilege[], any?: boolean): boolean;
  /** Like `can`, but throws the 403 that clients expect. */
  authorize(path: string, privileges: readonly Privilege[], any?: boolean): void;
  /**
   * Returns whether the caller has all of `privileges` on every ACL path, or at least one of them if `any` is
   * set.
   */
  canEverywhere(privileges: readonly Privilege[], any?: boolean): boolean;
}
