import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { Text } from '@ryokan/api/text.ts';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import * as files from '../../host/files.ts';
import { dataPaths } from '../../host/paths.ts';
import * as exec from '../../host/process/exec.ts';
import { systemFile, writeSystemFile } from '../../host/system-files.ts';
import * as bridge from '../../network/bridge.ts';
import * as manager from '../../network/host/manager.ts';
import { hostProblems, readHost } from '../../network/sdn/config/cluster-rules.ts';
import { emptySdnConfig, type SdnConfig, type Vnet, type Zone } from '../../network/sdn/model.ts';
import * as activation from '../../network/sdn/runtime/activate.ts';
import { appliedFile, sdnInterfacesPath } from '../../network/sdn/runtime/applied.ts';
import { SdnTrial, sdnFileText } from '../../network/sdn/runtime/trial.ts';
import * as tap from '../../network/tap.ts';
import type { Services } from '../../node/services.ts';
import { assertChangeApplicable, type NodeChange, planNodeChange } from './node-change.ts';

const kernel = { isVlanAware: true, pvid: 1 };
const { readDirOrEmpty } = files;

// The spies simulate a host with the bridge `vmbr0`, and keep the tests from changing the real network.
beforeEach(() => {
  vi.spyOn(exec, 'run').mockImplementation(async (program) => {
    const vlans = [{ vlan: kernel.pvid, flags: ['PVID', 'Egress Untagged'] }, { vlan: 10 }];
    return {
      code: 0,
      stderr: '',
      stdout: JSON.stringify(program === 'bridge' ? [{ ifname: 'vmbr0', vlans }] : []),
    };
  });
  vi.spyOn(files, 'readDirOrEmpty').mockImplementation((path) =>
    path === '/sys/class/net' ? ['vmbr0'] : readDirOrEmpty(path),
  );
  vi.spyOn(tap, 'isVlanAware').mockImplementation(() => kernel.isVlanAware);
  vi.spyOn(bridge, 'interfaces').mockImplementation(async () =>
    partial<bridge.NetworkInterface[]>([
      { name: 'vmbr0', kind: 'bridge', mtu: 1500, addresses: [] },
      ...(kernel.isVlanAware ? [] : [{ name: 'eno1', master: 'vmbr0', mtu: 1500, addresses: [] }]),
    ]),
  );
  vi.spyOn(activation, 'activatePlan').mockResolvedValue();
  vi.spyOn(activation, 'loadRuleset').mockResolvedValue();
});
afterEach(() => void vi.restoreAllMocks());

const vlan: Zone = { id: 'vl', type: 'vlan', bridge: 'vmbr0' };
const qinq: Zone = { id: 'qq', type: 'qinq', bridge: 'vmbr0', tag: 10 };

/** Returns a configuration with one zone for each VNet. */
const configOf = (...networks: [Zone, string, number][]): SdnConfig => ({
  ...emptySdnConfig,
  zones: networks.map(([zone]) => zone),
  vnets: networks.map(([zone, id, tag]): Vnet => ({ id, type: 'vnet', zone: zone.id, tag })),
});

async function testNode(hostText = '', state: Partial<typeof kernel> = {}) {
  Object.assign(kernel, { isVlanAware: true, pvid: 1 }, state);
  const root = mkdtempSync(join(tmpdir(), 'ryokan-sdn-'));
  vi.stubEnv('RYOKAN_ETC', join(root, 'etc'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(root, { recursive: true });
  });
  await writeSystemFile(systemFile('network/interfaces'), `iface vmbr0\n${hostText}\n`);
  const store = new MemoryStore();
  const services = { store, paths: dataPaths(root), settings: { node: 'pve1' }, membership: {} };
  const plan = (config: SdnConfig) => planNodeChange(partial<Services>(services), { ...config, version: 1 });
  return {
    store,
    services: partial<Services>(services),
    conflicts: async (config: SdnConfig) => (await plan(config)).conflicts.join(' '),
    async setApplied(config: SdnConfig) {
      const { next } = await plan(config);
      await appliedFile.write(root, next);
      await writeSystemFile(sdnInterfacesPath(), sdnFileText(next));
    },
    async trial(config: SdnConfig) {
      const folder = join(root, 'trial');
      mkdirSync(folder);
      await appliedFile.write(folder, (await plan(config)).next);
      return new SdnTrial(folder);
    },
  };
}

describe('the untagged VLAN of a VLAN-aware bridge', () => {
  test.each<[string, Zone]>([
    ['VLAN', vlan],
    ['QinQ', { ...qinq, tag: 1 }],
    ['802.1ad', { ...qinq, tag: 1, 'vlan-protocol': '802.1ad' }],
  ])('is refused in a %s zone', async (_name, zone) => {
    const node = await testNode();
    expect(await node.conflicts(configOf([zone, 'one', 1]))).toMatch(/VLAN 1 is the untagged.*bridge itself/);
  });

  test('is refused when the VNet is edited', async () => {
    const { store } = await testNode();
    const problems = hostProblems(configOf([vlan, 'one', 1]), await readHost(store, 'pve1'));
    expect([...problems]).toMatchObject([{ severity: 'error', option: 'tag' }]);
  });

  test('is read from both the kernel and bridge-pvid', async () => {
    const node = await testNode('\tbridge-pvid 7', { pvid: 8 });
    for (const tag of [7, 8]) expect(await node.conflicts(configOf([vlan, 'net', tag]))).toContain('PVID');
    for (const tag of [1, 10]) expect(await node.conflicts(configOf([vlan, 'net', tag]))).toBe('');
  });

  test('is left alone when an existing VNet in it is removed, and when that is reverted', async () => {
    const node = await testNode();
    await node.setApplied(configOf([vlan, 'one', 1]));
    expect(await node.conflicts(emptySdnConfig)).toBe('');
    const trial = await node.trial(emptySdnConfig);
    const calls: string[] = [];
    const ifupdown = async (program: string, args: readonly string[]) => {
      calls.push([program, ...args.slice(2)].join(' '));
      return { failure: '', errors: '' };
    };
    await trial.load(ifupdown);
    await trial.revert(ifupdown);
    expect(calls).toEqual(['ifdown one', 'ifup one']);
  });
});

describe('a host interface on top of an SDN device', () => {
  test.each([
    ['trunk.50', 'iface trunk.50\n\taddress 10.50.0.1/24'],
    ['storage', 'iface storage\n\tvlan_raw_device trunk\n\tvlan-id 50'],
    ['vmbr5', 'iface vmbr5\n\tbridge-ports trunk.50'],
  ])('prevents the removal of the VNet below %s, but not a new tag', async (name, stanza) => {
    const node = await testNode(stanza);
    await node.setApplied(configOf([vlan, 'trunk', 11]));
    expect(await node.conflicts(emptySdnConfig)).toContain(`'${name}' depends on 'trunk'`);
    expect(await node.conflicts(configOf([vlan, 'trunk', 12]))).toBe('');
  });

  test('prevents a change that recreates the device', async () => {
    const node = await testNode('iface sv_qq.50');
    const zone: Zone = { ...qinq, 'vlan-protocol': '802.1ad' };
    await node.setApplied(configOf([zone, 'net', 5]));
    expect(await node.conflicts(configOf([{ ...zone, tag: 11 }, 'net', 5]))).toContain(
      "'sv_qq.50' depends on",
    );
  });

  test('does not include a stanza that gives the VNet itself an address', async () => {
    const node = await testNode('iface net\n\taddress 10.0.0.9/24');
    await node.setApplied(configOf([vlan, 'net', 11]));
    expect(await node.conflicts(emptySdnConfig)).toBe('');
  });
});

describe('the same tag in two zones', () => {
  test.each<[string, Zone]>([
    ['VLAN', { ...vlan, id: 'v2' }],
    ['QinQ', qinq],
  ])('is refused on a VLAN-aware bridge if the second is a %s zone', async (_name, zone) => {
    const node = await testNode();
    expect(await node.conflicts(configOf([vlan, 'ten', 10], [zone, 'other', 10]))).toContain(
      "'ten' and 'other' both need the port 'vmbr0.10'",
    );
  });

  test('is accepted on a plain bridge, even with tag 1', async () => {
    const node = await testNode('', { isVlanAware: false });
    expect(await node.conflicts(configOf([vlan, 'one', 1], [{ ...vlan, id: 'v2' }, 'other', 1]))).toBe('');
  });
});

test('reports each conflict of a change as a sentence', async () => {
  const { services } = await testNode();
  vi.spyOn(manager, 'assertNetworkEditable').mockReturnValue();
  vi.spyOn(manager, 'otherManager').mockReturnValue(undefined);
  const conflicts = ['the bridge is missing', 'The name is taken.', 'the tag is in use'].map(
    (text) => new Text('test.conflict', text),
  );
  expect(() => assertChangeApplicable(services, partial<NodeChange>({ conflicts }))).toThrow(
    'the bridge is missing. The name is taken. The tag is in use.',
  );
});

test('reports the errors of an ifup that exited with 0, without failing the revert', async () => {
  const node = await testNode();
  const trial = await node.trial(configOf([vlan, 'ten', 10]));
  const ifupdown = async () => ({ failure: '', errors: 'error: cannot create vlan' });
  await expect(trial.load(ifupdown)).rejects.toThrow(/did not come up.*cannot create vlan/);
  expect(await trial.revert(ifupdown)).toBe('');
});
