/** The response to a successful login. */

export interface LoginResult {
  readonly username: string;
  readonly ticket: string;
  readonly CSRFPreventionToken: string;
  /** The user's capabilities. Absent in the first step of a two-factor login. */
  readonly cap?: Readonly<Record<string, Readonly<Record<string, 1>>>>;
  /** Set if a second factor is required. The ticket is then only valid for completing that step. */
  readonly NeedTFA?: 1;
}
