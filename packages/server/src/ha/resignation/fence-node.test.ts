import { expect, test, vi } from 'vitest';
import { runDryRun, withDryRunSupport } from '../../config-store/dry-run.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { fenceNode } from './fence-node.ts';

/** Returns three nodes as pve1 sees them. pve3 obeys the second order. */
function cluster(overrides: object = {}) {
  const names = ['pve1', 'pve2', 'pve3'];
  const fences = { orderFence: vi.fn(), cancelFenceOrder: vi.fn() };
  const env = {
    fences,
    hasQuorum: () => true,
    isFenced: () => false,
    resignationOf: () => (fences.orderFence.mock.calls.length > 1 ? 'fenced' : undefined),
    nodes: () => names.map((name) => ({ name, online: true })),
    beatOf: () => ({}),
    managerStatus: () => undefined,
    agentStatus: () => undefined,
    configuration: () => ({}),
    load: () => ({}),
    ...overrides,
  };
  const members = { nodes: Object.fromEntries(names.map((name) => [name, {}])) };
  return { fences, services: testServices({ ha: { env }, membership: { members } }) };
}

test('repeats the order until the node confirms it, and then removes it', async () => {
  const { services, fences } = cluster();
  await fenceNode(services, 'pve3');
  expect(fences.orderFence.mock.calls).toEqual([['pve3'], ['pve3']]);
  expect(fences.cancelFenceOrder).toHaveBeenCalledWith('pve3');
});

test('sends no order in a dry run', async () => {
  const { services, fences } = cluster();
  const { effects } = await runDryRun(withDryRunSupport(new MemoryStore()), () =>
    fenceNode(services, 'pve3'),
  );
  expect(effects).toEqual([expect.stringContaining("stops the HA guests of node 'pve3'")]);
  expect(fences.orderFence).not.toHaveBeenCalled();
});

const withoutPve2 = (readiness: object) =>
  cluster({
    nodes: () => ['pve1', 'pve2', 'pve3'].map((name) => ({ name, online: name !== 'pve2' })),
    agentStatus: () => ({ readiness }),
  });

test('fences a node that the quorum needs if the node does not reset', async () => {
  const { services, fences } = withoutPve2({ unfreezable: { 100: 'kill' } });
  await fenceNode(services, 'pve3');
  expect(fences.orderFence).toHaveBeenCalled();
});

test.each([
  ['no quorum without this node', withoutPve2({ unfreezable: { 100: 'reset' } })],
  ['no quorum without this node', withoutPve2({ hasGuestsOnNfs: true })],
  ['no quorum', cluster({ hasQuorum: () => false })],
  ['no other node', cluster({ nodes: () => [{ name: 'pve3', online: true }] })],
  ['disarmed', cluster({ managerStatus: () => ({ value: { disarm: {} } }) })],
  ['sends no heartbeats', cluster({ beatOf: () => undefined })],
])('stops no guest, and says why: %s', async (reason, { services, fences }) => {
  await expect(fenceNode(services, 'pve3')).rejects.toThrow(reason);
  expect(fences.orderFence).not.toHaveBeenCalled();
});
