/** The result of a password check. */

/**
 * Result of a password check. `refusal` is the detailed reason, which is logged but not sent to the client.
 */
export type Verdict = { readonly ok: true } | { readonly ok: false; readonly refusal: string };
