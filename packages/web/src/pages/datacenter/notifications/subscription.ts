import type { ResultOf } from '@ryokan/api/method.ts';
import { matchers } from '@ryokan/api/methods/cluster/notifications.ts';
import { requestOf, sendRequests, withParams } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { targetsOf } from './targets.ts';

export const defaultMatcher = 'default-matcher';

/** Adds a target to a matcher or removes it. */
export async function setSubscribed(matcher: string, target: string, isSubscribed: boolean): Promise<void> {
  const stored = await api.call(matchers.get, { name: matcher });
  const request = subscriptionRequest(stored, target, isSubscribed);
  await sendRequests(request && withParams(request, { digest: stored.digest }));
}

/** Returns undefined if the matcher needs no change. */
export function subscriptionRequest(
  stored: ResultOf<typeof matchers.get>,
  target: string,
  isSubscribed: boolean,
) {
  if (targetsOf(stored).includes(target) === isSubscribed) return undefined;
  const next = isSubscribed
    ? [...targetsOf(stored), target]
    : targetsOf(stored).filter((name) => name !== target);
  return requestOf(matchers.update, {
    name: stored.name,
    ...(next.length > 0 ? { target: next } : { delete: ['target'] }),
  });
}
