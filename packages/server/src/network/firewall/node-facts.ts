/** Collects the networks, bridges and ports that the node's rules depend on. */

import { readdirSync } from 'node:fs';
import { formatRange, isIpv6LinkLocal, parseIp, parseRange } from '@ryokan/api/ip-address.ts';
import { renumbered, renumberingFile } from '../../cluster/links/renumbering.ts';
import { addressesOf, allMembers, readMembers } from '../../cluster/members-document.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { Locks } from '../../tasks/locks.ts';
import { interfaceAddresses, isBridge, routes } from '../bridge.ts';
import { isTrialFinished, readTrial, trialFolder } from '../host/trial/state.ts';
import { natBridge } from '../nat-state.ts';
import { mergeParts, type NodePlan } from '../sdn/compiler/plan.ts';
import { appliedFile } from '../sdn/runtime/applied.ts';
import { isVnet } from '../sdn/runtime/vnet-group.ts';
import { cephPeers } from './ceph-peers.ts';
import type { FirewallNode, Peer } from './compile-host.ts';

export interface FirewallHost {
  readonly paths: Pick<DataPaths, 'root' | 'run'>;
  readonly settings: { readonly node: string; readonly port: number };
  readonly store: ConfigStore;
  readonly locks: Locks;
}

export type NodeFacts = Pick<
  FirewallNode,
  'apiPort' | 'localNetworks' | 'bridges' | 'natBridge' | 'peers' | 'migrationNetwork' | 'cephPeers' | 'sdn'
>;

export async function nodeFacts(host: FirewallHost): Promise<NodeFacts> {
  const nat = natBridge(host)?.name;
  return {
    apiPort: host.settings.port,
    localNetworks: await localNetworks(nat),
    bridges: readdirSync('/sys/class/net').filter(isBridge),
    natBridge: nat,
    sdn: sdnPlan(host),
    peers: peersOf(host),
    cephPeers: cephPeers(host.store),
    migrationNetwork: /(?:^|,)network=([^,]+)/.exec(datacenterOption(host.store, 'migration') ?? '')?.[1],
  };
}

function sdnPlan(host: FirewallHost): NodePlan | undefined {
  const trial = trialFolder(host);
  const tried = appliedFile.read(trial);
  const state = tried && readTrial(trial);
  const states = [appliedFile.read(host.paths.root), state && !isTrialFinished(state) ? tried : undefined];
  const plans = states.flatMap((applied) => applied?.plan ?? []);
  return plans.length > 0 ? mergeParts(plans) : undefined;
}

function peersOf({ store, settings, paths }: FirewallHost): Peer[] {
  const renumbering = renumberingFile.read(paths);
  const members = readMembers(store);
  return [...(members ? allMembers(members) : [])]
    .filter(([name]) => name !== settings.node)
    .flatMap(([, member]) =>
      addressesOf(renumbered(member, renumbering)).map((address) => ({ address, port: member.port })),
    );
}

/**
 * Returns the networks of the interfaces that have a default route. If there is none, uses all interfaces
 * except loopback, the NAT bridge and VNets.
 */
async function localNetworks(nat: string | undefined): Promise<string[]> {
  const uplinks = (await routes())
    .filter((route) => route.destination === 'default')
    .map((route) => route.device);
  const counts = (device: string) =>
    device !== 'lo' && (uplinks.length > 0 ? uplinks.includes(device) : device !== nat && !isVnet(device));
  const known = (await interfaceAddresses()).flatMap(({ device, address, prefix }) => {
    const range = counts(device) && !isLinkLocal(address) ? parseRange(`${address}/${prefix}`) : undefined;
    return range ? [formatRange(range)] : [];
  });
  // Sort IPv4 first, because the local_network alias uses only the first network.
  return [...new Set(known)].sort((a, b) => Number(a.includes(':')) - Number(b.includes(':')));
}

/**
 * Link-local addresses exist on every interface, including guest taps, so they do not indicate a trusted
 * network.
 */
function isLinkLocal(text: string): boolean {
  const address = parseIp(text);
  return address !== undefined && isIpv6LinkLocal(address);
}
