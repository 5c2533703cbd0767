import { expect, test } from 'vitest';
import { storeWith } from '../../../config-store/catalog/testing/samples.fixture.ts';
import { planNetworks } from './networks.ts';

const sdn = {
  'sdn/.running-config': JSON.stringify({
    'applied-by': 'ryokan',
    zones: { ids: { home: { type: 'simple' } } },
    vnets: { ids: { net1: { type: 'vnet', zone: 'home' } } },
  }),
};

test('blocks a join only if a running guest would lose its VNet', async () => {
  const own = await storeWith({ ...sdn, 'nodes/pve2/qemu-server/100.conf': 'net0: virtio,bridge=net1\n' });
  const blockers = async (cluster: Record<string, string>, isRunning: boolean) =>
    planNetworks({
      node: 'pve2',
      own,
      cluster: await storeWith(cluster),
      isRunning: () => isRunning,
    }).blockers.join();
  expect(await blockers({}, true)).toContain("Guests 100 use the VNet 'net1'");
  expect(await blockers({}, false)).toBe('');
  expect(await blockers(sdn, true)).toBe('');
});
