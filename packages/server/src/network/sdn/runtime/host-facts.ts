/** Collects what the SDN compiler needs to know about this node. */
import { splitList } from '@ryokan/api/schema/formats.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { bridgePorts, interfaces, type NetworkInterface } from '../../bridge.ts';
import { interfacesPath } from '../../host/draft.ts';
import { includedFiles } from '../../host/included-files.ts';
import { InterfacesFile } from '../../interfaces-file.ts';
import { isVlanAware } from '../../tap.ts';
import { isUplink, vlanBridgeOf } from '../../vlan-bridge.ts';
import type { HostFacts, HostLink, NodePlan } from '../compiler/plan.ts';
import { ownInterfaces, portsOf } from '../compiler/stanzas.ts';
import type { SdnConfig } from '../model.ts';
import { sdnInterfacesPath } from './applied.ts';

export async function readHostFacts(
  node: string,
  config: SdnConfig,
  applied: NodePlan,
  clusterPeers: Readonly<Record<string, string>> = {},
): Promise<HostFacts> {
  const peers = [...config.zones, ...config.controllers].flatMap((entry) => splitList(entry.peers ?? ''));
  if (config.zones.some((zone) => zone['cluster-peers'])) peers.push(...Object.values(clusterPeers));
  const [all, routes] = await Promise.all([interfaces(), Promise.all([...new Set(peers)].map(routeTo))]);
  const planned = ownInterfaces(applied).flatMap((stanza) => [stanza.name, ...portsOf(stanza)]);
  const generated = new Set([...planned, ...namesOnlyInSdnFile(all, applied)]);
  const bridgeVlans = await readBridgeVlans();
  const links = all
    .filter(({ name, master = '' }) => !generated.has(name) && !vlanBridgeOf(name) && !vlanBridgeOf(master))
    .map((link) => ({
      name: link.name,
      kind: kindOf(link),
      mtu: link.mtu,
      addresses: link.addresses
        .filter(({ scope }) => scope === 'global')
        .map(({ address, prefix }) => `${address}/${prefix}`),
      uplinks: all
        .filter(({ name, master }) => master === link.name && isUplink(name) && !generated.has(name))
        .map(({ name }) => name)
        .sort(),
      vlan: link.vlan,
      ...bridgeVlans.find(({ name }) => name === link.name),
    }));
  return { node, links, clusterPeers, routes: Object.fromEntries(routes.flat()) };
}

function kindOf({ name, kind }: NetworkInterface): HostLink['kind'] {
  if (kind === 'bridge') return isVlanAware(name) ? 'vlan-aware-bridge' : 'bridge';
  return kind === 'openvswitch' ? 'ovs-bridge' : 'other';
}

interface PortVlans {
  readonly ifname: string;
  readonly vlans: readonly { vlan: number; vlanEnd?: number; flags?: readonly string[] }[];
}

/** Returns the VLAN-aware bridges. One counts as untagged in a VLAN if the kernel or `bridge-pvid` says so. */
export async function readBridgeVlans(): Promise<Pick<HostLink, 'name' | 'untaggedVlans' | 'uplinkVlans'>[]> {
  const bridges = readDirOrEmpty('/sys/class/net').filter((name) => isVlanAware(name));
  if (bridges.length === 0) return [];
  const { stdout } = await run('bridge', ['-json', '-compressvlans', 'vlan', 'show']);
  const ports = JSON.parse(stdout.trim() || '[]') as PortVlans[];
  const files = hostFiles();
  return bridges.map((name) => {
    const configured = files.flatMap((file) =>
      file.ifaces(name).flatMap((stanza) => file.values(stanza, 'bridge-pvid').map(Number)),
    );
    const active = (ports.find(({ ifname }) => ifname === name)?.vlans ?? [])
      .filter(({ flags = [] }) => flags.includes('PVID') || flags.includes('Egress Untagged'))
      .flatMap(({ vlan, vlanEnd = vlan }) => Array.from({ length: vlanEnd - vlan + 1 }, (_, i) => vlan + i));
    const uplinks = bridgePorts(name).filter(isUplink);
    const uplinkVlans = ports
      .filter(({ ifname }) => uplinks.includes(ifname))
      .flatMap(({ vlans }) => vlans.map(({ vlan, vlanEnd = vlan }) => [vlan, vlanEnd] as const));
    return { name, untaggedVlans: [...new Set([...active, configured[0] ?? 1])], uplinkVlans };
  });
}

const parseFile = (path: string) => InterfacesFile.parse(readTextIfPresent(path) ?? '');
const namesIn = (file: InterfacesFile) =>
  [...new Set(file.ifaces().map(({ name }) => name))].filter((name) => name !== 'lo');

/** Returns the interfaces files other than that of SDN. */
export function hostFiles(): InterfacesFile[] {
  const main = parseFile(interfacesPath());
  const included = includedFiles(main, [sdnInterfacesPath()]);
  return [main, ...included.values()];
}

/** Returns the interfaces that the administrator has configured outside SDN. */
export const hostInterfaceNames = (): string[] => hostFiles().flatMap(namesIn);

/** Returns the SDN interfaces file without its version line. */
export const storedStanzas = (): string =>
  (readTextIfPresent(sdnInterfacesPath()) ?? '').replace(/^#version:.*\n/, '');

export const namesInSdnFile = (): string[] => namesIn(parseFile(sdnInterfacesPath()));

/** Returns the interfaces that somebody else wrote into the SDN file, and that the next plan would remove. */
export const foreignInterfaces = (old: NodePlan, next: NodePlan): string[] =>
  namesInSdnFile().filter(
    (name) => ![...old.interfaces, ...next.interfaces].some((stanza) => stanza.name === name),
  );

/** The file is ahead of the applied state if Proxmox VE wrote it, or if the power failed between the two writes. */
function namesOnlyInSdnFile(links: readonly NetworkInterface[], applied: NodePlan): string[] {
  const physical = links.filter(({ kind }) => kind === undefined);
  const known = [...hostInterfaceNames(), ...[...physical, ...applied.interfaces].map(({ name }) => name)];
  return namesInSdnFile().filter((name) => !known.includes(name));
}

export async function routeTo(peer: string): Promise<[string, { device: string; source: string }][]> {
  // ip exits with 2 if there is no route.
  const { stdout } = await run('ip', ['-json', 'route', 'get', peer], { okCodes: [0, 2] });
  const [route] = JSON.parse(stdout.trim() || '[]') as { dev?: string; prefsrc?: string }[];
  return route?.dev && route.prefsrc ? [[peer, { device: route.dev, source: route.prefsrc }]] : [];
}
