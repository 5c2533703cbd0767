import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { recordFailover, recoveriesCheck } from './recoveries.ts';

test('reports only the guests that run on another node, until the failed node returns', async () => {
  const store = new MemoryStore();
  await recordFailover(store, {
    node: 'a',
    services: new Map([
      ['vm:100', 'b'],
      ['ct:101', 'b'],
    ]),
  });
  const run = (isOffline: boolean) =>
    recoveriesCheck(
      store,
      () => isOffline,
      (vmid) => (vmid === 100 ? 'b' : undefined),
    ).run();
  expect(await run(true)).toMatchObject([{ guests: [100], text: expect.stringContaining('1 of 2') }]);
  expect(await run(false)).toEqual([]);
});
