/** Notification targets as the API returns them. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { notificationTargets } from '@ryokan/api/methods/cluster/notifications.ts';

export type Target = ResultOf<typeof notificationTargets>[number];

/**
 * Returns the targets of a matcher. The response includes `target`, but its type only declares the common
 * fields.
 */
export const targetsOf = (matcher: object): readonly string[] =>
  (matcher as { readonly target?: readonly string[] }).target ?? [];
