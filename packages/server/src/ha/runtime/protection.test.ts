import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Fences } from '../../cluster/fencing/fences.ts';
import { type GuardHost, Protection } from './protection.ts';

/** Returns the actions of one round on a node whose guard has died while guest 100 was running. */
async function replaceGuard({ hasLostQuorum }: { hasLostQuorum: boolean }): Promise<string[]> {
  const actions: string[] = [];
  const record = (action: string) => async () => void actions.push(action);
  await new Protection({
    host: partial<GuardHost>({
      node: 'pve1',
      isClustered: () => true,
      hasLostQuorum: () => hasLostQuorum,
      haGuests: () => [100],
      isRunning: () => true,
      isOwner: () => true,
      isGuardRunning: () => actions.includes('start'),
      guardStatus: async () => undefined,
      updateEndpoints: async () => {},
      startGuard: record('start'),
      setGuests: record('set guests'),
    }),
    fences: partial<Fences>({ hasKeys: () => true, withdraw: record('withdraw') }),
    liveness: { fences: new Map(), guarded: () => new Set([100]) },
    isSuspended: () => false,
  }).reconcile();
  return actions;
}

test('withdraws the keys of a dead guard before it starts a new one', async () => {
  expect(await replaceGuard({ hasLostQuorum: false })).toEqual(['withdraw', 'start', 'set guests']);
});

test('replaces a dead guard without waiting for etcd during an outage', async () => {
  expect(await replaceGuard({ hasLostQuorum: true })).toEqual(['start', 'set guests']);
});
