import { expect, test } from 'vitest';
import { ClusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { waitForCopy } from './node-copy.ts';

const endingWith = (exitstatus: string) =>
  new ClusterClient({ transport: async () => ({ status: 'stopped', exitstatus }) });

test.each([
  ['OK', 0],
  ['WARNINGS: 2', 1],
])('a remote copy that ends with "%s" succeeds with %i warnings', async (status, count) => {
  const warnings: unknown[] = [];
  await waitForCopy(endingWith(status), 'pve2', 'UPID:pve2', { warn: (line) => void warnings.push(line) });
  expect(warnings).toHaveLength(count);
});

test('a remote copy that ends with an error fails', async () => {
  await expect(waitForCopy(endingWith('disk full'), 'pve2', 'UPID:pve2', { warn() {} })).rejects.toThrow(
    'disk full',
  );
});
