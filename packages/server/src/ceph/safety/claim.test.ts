import { expect, it } from 'vitest';
import { testServices, testTask } from '../../node/testing/services.ts';
import { managedNode } from '../testing/ceph-testbed.ts';
import { fakePrograms } from '../testing/fake-programs.fixture.ts';
import { claimDaemons } from './claim.ts';
import type { Hold } from './holds.ts';

it.each([
  ['refuses at once', ['a'], /^it is not safe/],
  ['refuses at once', ['a', 'b'], /^it is not safe/],
  ['waits', ['a', 'b', 'down'], /^gave up/],
])('%s to restart one of the monitors %j', async (_outcome, names, message) => {
  const monmap = { mons: names.map((name) => ({ name })) };
  fakePrograms({ ceph: { quorum_status: { monmap, quorum_names: names.slice(0, 2) } } });
  const hold: Hold = {
    id: 'task',
    node: 'a',
    reason: 'restart',
    daemons: [{ type: 'mon', id: 'a' }],
    noout: false,
  };
  const task = testTask();
  await expect(
    claimDaemons(testServices(await managedNode()), hold, { waitSeconds: 0 }, task),
  ).rejects.toThrow(message);
});
