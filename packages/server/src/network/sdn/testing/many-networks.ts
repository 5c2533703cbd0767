/** Large SDN configurations, and the work on them that the test of its growth measures. */
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { compileNode, hostConflicts } from '../compiler/compile.ts';
import type { HostFacts, HostLink } from '../compiler/plan.ts';
import { compileRuleset } from '../compiler/ruleset.ts';
import {
  formatRunningConfig,
  pendingWrites,
  readPendingConfig,
  readRunningConfig,
} from '../config/documents.ts';
import { listObjects, pendingChanges } from '../config/pending.ts';
import { sdnProblems } from '../config/validate.ts';
import { allocationsPath, formatAllocations } from '../ipam/state.ts';
import { emptySdnConfig, type PendingConfig, type Zone } from '../model.ts';

const peers = '192.0.2.1,192.0.2.2';

/** Each network has a zone of its own. */
export const zoneKinds = {
  private: () => ({ type: 'vxlan', peers, 'anycast-gateway': true, ipam: 'pve', dhcp: 'dnsmasq' }),
  simple: () => ({ type: 'simple', nodes: 'pve1', ipam: 'pve', dhcp: 'dnsmasq' }),
  vlan: () => ({ type: 'vlan', bridge: 'vmbr0', ipam: 'pve' }),
  evpn: (index) => ({ type: 'evpn', controller: 'ctl', 'vrf-vxlan': 100_000 + index, ipam: 'pve' }),
} satisfies Record<string, (index: number) => Omit<Zone, 'id'>>;

const link = (name: string, more: Partial<HostLink> = {}): HostLink => ({
  name,
  kind: 'other',
  mtu: 1500,
  addresses: [],
  uplinks: [],
  ...more,
});

/** Returns an applied configuration with one guest in each network. */
export async function manyNetworks(count: number, kind: keyof typeof zoneKinds) {
  const networks = Array.from({ length: count }, (_, index) => ({
    index,
    id: `n${index}`,
    // Networks that no node routes may all have the same subnet.
    prefix: kind === 'vlan' ? '10.0.0' : `10.${index >> 8}.${index & 255}`,
  }));
  const empty: PendingConfig = { ...emptySdnConfig, ipams: [], dns: [] };
  const config: PendingConfig = {
    ...empty,
    controllers: kind === 'evpn' ? [{ id: 'ctl', type: 'evpn', asn: 65000, peers }] : [],
    zones: networks.map(({ id, index }) => ({ id, ...zoneKinds[kind](index) })),
    vnets: networks.map(({ id, index }) => ({
      id,
      type: 'vnet',
      zone: id,
      tag: kind === 'simple' ? undefined : index + 2,
    })),
    subnets: networks.map(({ id, prefix }) => ({
      id: `${id}-${prefix}.0-24`,
      type: 'subnet',
      zone: id,
      vnet: id,
      cidr: `${prefix}.0/24`,
      ...(kind !== 'vlan' && { gateway: `${prefix}.1`, snat: kind !== 'evpn' }),
    })),
  };
  const allocations = networks.map(({ id, index, prefix }) => ({
    zone: id,
    cidr: `${prefix}.0/24`,
    ip: `${prefix}.9`,
    vmid: 100 + index,
  }));
  const store = new MemoryStore();
  const files = pendingWrites(store, empty, config);
  await store.commit(
    [],
    [
      ...files,
      { path: catalog.sdnRunning.path(), text: formatRunningConfig({ ...config, version: 1 }) },
      { path: allocationsPath, text: formatAllocations(allocations) },
    ],
  );
  for (const { id, index } of networks)
    await store.commit(
      [],
      [{ path: catalog.vmConfig.path('pve1', 100 + index), text: `net0: virtio,bridge=${id}\n` }],
    );
  const facts: HostFacts = {
    node: 'pve1',
    routes: { '192.0.2.2': { device: 'vmbr0', source: '192.0.2.1' } },
    links: [
      ...networks.map(({ index }) => link(`tap${100 + index}i0`, { addresses: [`fe80::${index + 1}/64`] })),
      link('vmbr0', { kind: 'vlan-aware-bridge', addresses: ['192.0.2.1/24'], uplinks: ['eno1'] }),
    ],
  };
  let edits = 0;
  return {
    /** Changes the text of the pending files, so that the next step parses them again as after a real edit. */
    touch: () =>
      store.commit(
        [],
        files.map(({ path, text }) => ({ path, text: `# ${edits++}\n${text}` })),
      ),
    steps: {
      validation: () => sdnProblems(store, readPendingConfig(store), facts),
      'validation of their removal': () => sdnProblems(store, empty, facts),
      compilation() {
        const plan = compileNode(readRunningConfig(store), facts);
        const chains = compileRuleset({
          plan,
          nodeAddresses: [],
          joined: [],
          guarded: { ipv4: [], ipv6: [] },
        });
        return { plan, chains, conflicts: hostConflicts(plan, facts) };
      },
      listing: () => ({
        changes: pendingChanges(store),
        rows: (['zones', 'vnets', 'subnets'] as const).flatMap((name) =>
          listObjects(store, name, { pending: true }),
        ),
      }),
    },
  };
}
