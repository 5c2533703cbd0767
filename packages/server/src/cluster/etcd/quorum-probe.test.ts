import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { NodeStore } from '../../config-store/config-store.ts';
import { EtcdClient } from '../../config-store/etcd/client.ts';
import { dataPaths } from '../../host/paths.ts';
import * as slowdown from '../../util/slowdown.ts';
import { QuorumProbe } from './quorum-probe.ts';

test.each([
  [1, false],
  [20, true],
])('with a CPU slowdown of %i, a response after 4 s proves quorum: %s', async (factor, expected) => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(slowdown, 'cpuSlowdown').mockReturnValue(factor);
  vi.spyOn(EtcdClient.prototype, 'request').mockImplementation(async (_path, _body, deadline) => {
    if (deadline < Date.now() + 4000) throw new Error('no answer in time');
  });
  const store = partial<NodeStore>({ endpoints: ['http://127.0.0.1:2379'], connection: 'first' });
  const probe = new QuorumProbe({ store, paths: dataPaths('/nonexistent') });
  expect(await probe.hasQuorum()).toBe(expected);
  probe.close();
});
