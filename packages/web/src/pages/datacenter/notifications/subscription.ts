import { matchers } from '@ryokan/api/methods/cluster/notifications.ts';
import { api } from '../../../api/session.ts';
import { targetsOf } from './targets.ts';

export const defaultMatcher = 'default-matcher';

/** Adds a target to a matcher or removes it. */
export async function setSubscribed(matcher: string, target: string, isSubscribed: boolean): Promise<void> {
  const stored = await api.call(matchers.get, { name: matcher });
  if (targetsOf(stored).includes(target) === isSubscribed) return;
  const next = isSubscribed
    ? [...targetsOf(stored), target]
    : targetsOf(stored).filter((name) => name !== target);
  await api.call(matchers.update, {
    name: matcher,
    ...(next.length > 0 ? { target: next } : { delete: ['target'] }),
    ...(stored.digest === undefined ? {} : { digest: stored.digest }),
  });
}
