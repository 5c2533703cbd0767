/** The nested rules of a notification matcher. The option `expression` holds them as JSON. */

export const severities = ['info', 'notice', 'warning', 'error', 'unknown'] as const;
export type Severity = (typeof severities)[number];

export type MatcherRule =
  | { readonly type: 'severity'; readonly severities: readonly string[] }
  | { readonly type: 'calendar'; readonly schedule: string }
  | { readonly type: 'field'; readonly field: string; readonly regex: string }
  | { readonly type: 'field'; readonly field: string; readonly values: readonly string[] };

export type MatcherExpression =
  | { readonly 'all-of': readonly MatcherExpression[] }
  | { readonly 'any-of': readonly MatcherExpression[] }
  /** Exactly one part matches. */
  | { readonly 'one-of': readonly MatcherExpression[] }
  | { readonly not: MatcherExpression }
  | { readonly constant: boolean }
  | { readonly match: MatcherRule };
