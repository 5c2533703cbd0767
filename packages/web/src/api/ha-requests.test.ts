import { afterEach, expect, test } from 'vitest';
import { followHaRequest } from './ha-requests.ts';
import { resourcesKey } from './live.ts';
import { queryClient } from './query.ts';

const setGuest = (state: object) =>
  queryClient.setQueryData(resourcesKey, [
    { id: 'qemu/100', type: 'qemu', vmid: 100, node: 'pve1', status: 'running', ...state },
  ]);

afterEach(() => queryClient.clear());

test('reports a migration only when the guest has arrived and is unlocked', async () => {
  setGuest({});
  const result = followHaRequest('hamigrate', 100, 'pve1');
  setGuest({ lock: 'migrate' });
  setGuest({ node: 'pve2', lock: 'migrate' });
  setGuest({ node: 'pve2', name: 'arrived' });
  expect(await result).toMatchObject({ state: 'done', guest: { node: 'pve2', name: 'arrived' } });
});

test('reports a start that ends in the error state as failed', async () => {
  setGuest({ status: 'stopped' });
  const result = followHaRequest('hastart', 100, 'pve1');
  setGuest({ status: 'stopped', hastate: 'error' });
  expect(await result).toEqual({ state: 'failed' });
});
