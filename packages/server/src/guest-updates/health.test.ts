import { expect, test } from 'vitest';
import { testServices } from '../node/testing/services.ts';
import { failedUpdatesCheck } from './health.ts';
import { forgetUpdates, type LastUpdate, readState, saveState } from './state.ts';

async function afterUpdate(last: Partial<LastUpdate>) {
  const services = testServices({ tasks: { get: (upid: string) => (upid === 'alive' ? {} : undefined) } });
  const { store } = services;
  const guest = [
    { path: 'vmlist/100', text: 'qemu pve1\n' },
    { path: 'nodes/pve1/qemu-server/100.conf', text: 'meta: uid=abcdef\n' },
  ];
  await store.commit([], guest, { author: 'test' });
  await saveState(store, 100, {
    packages: { time: 7, found: { count: 0, held: 0, needsReboot: false, names: [] } },
    last: { time: 8, upid: 'dead', result: 'failed', snapshot: 'before', ...last },
  });
  return { store, findings: async () => (await failedUpdatesCheck(services).run()).map(({ id }) => id) };
}

test.each<[string, Partial<LastUpdate>, string[]]>([
  ['reports an update that has failed', {}, ['guest-update-100']],
  ['reports an update whose task has died', { result: 'running' }, ['guest-update-100']],
  ['ignores a running update', { result: 'running', upid: 'alive' }, []],
  ['ignores an image update that has gone back', { snapshot: undefined }, []],
])('%s', async (_title, last, ids) => {
  expect(await (await afterUpdate(last)).findings()).toEqual(ids);
});

test('a rollback resolves the failure, and keeps only the time of the check', async () => {
  const { store, findings } = await afterUpdate({});
  await forgetUpdates(store, 100);
  expect(await findings()).toEqual([]);
  expect(readState(store, 100).packages).toMatchObject({
    time: 7,
    problem: expect.stringContaining('rolled back'),
  });
  expect(readState(store, 100).packages).not.toHaveProperty('found');
});
