/** The node's network as it will be: the draft or the configuration in effect, checked against the node. */
import { readFileSync } from 'node:fs';
import { interfaces, type NetworkInterface } from '../bridge.ts';
import { InterfacesFile } from '../interfaces-file.ts';
import { definitionsIn, type InterfaceDefinition } from './definition.ts';
import { draftPath, interfacesPath, readNetworkFiles, sourcedDefinitions } from './draft.ts';
import { connectedGuests } from './guest-ports.ts';
import { hasProgram, ifupdown2Setting } from './manager.ts';
import { pendingManagerChange } from './migration/migration.ts';
import { isError, type NetworkProblem, networkProblems } from './problems.ts';
import { syntaxComplaint } from './syntax.ts';

export interface HostNetwork {
  readonly links: readonly NetworkInterface[];
  /** Of all files, with the draft's instead of the main one's. */
  readonly definitions: readonly (InterfaceDefinition & { readonly file?: string })[];
  readonly current: string;
  /** Undefined without pending changes. */
  readonly draft: string | undefined;
}

export async function hostNetwork(): Promise<HostNetwork> {
  const { current = '', draft } = readNetworkFiles();
  return { links: await interfaces(), definitions: allDefinitions(draft ?? current), current, draft };
}

function allDefinitions(text: string): HostNetwork['definitions'] {
  const file = InterfacesFile.parse(text);
  return [...definitionsIn(file), ...sourcedDefinitions(file)];
}

/** Problems of the draft, or of the configuration in effect. `clusterAddress`: where other nodes reach this one. */
export async function problemsOf(
  network: HostNetwork,
  clusterAddress: string | undefined,
): Promise<NetworkProblem[]> {
  const { links, definitions, current, draft } = network;
  // The file is as it was then, and what it lacks is in the manager's own.
  if (pendingManagerChange()?.to === 'manager') return [];
  const before = allDefinitions(current);
  const bridges = before.filter(({ type }) => /^(OVSB|b)ridge$/.test(type)).map(({ iface }) => iface);
  const file = draft === undefined ? interfacesPath() : draftPath();
  const unknownLines = InterfacesFile.parse(draft ?? current).problems;
  const complaint = unknownLines.length > 0 ? undefined : await syntaxComplaint(file, draft ?? current);
  const found = networkProblems(definitions, {
    file,
    unknownLines,
    // Those that only the configuration in effect makes go with it.
    present: links
      .filter(({ name }) => isPhysical(name) || !before.some(({ iface }) => iface === name))
      .map(({ name }) => name),
    guestBridges: bridges.filter((name) => connectedGuests(name).length > 0),
    clusterAddress: addressesOf(before).includes(clusterAddress ?? '') ? clusterAddress : undefined,
    hadGateway: before.some((one) => (one.gateway ?? one.gateway6) !== undefined || one.method === 'dhcp'),
    hasDhcpClient: hasProgram('dhclient'),
    hasOpenVSwitch: hasProgram('ovs-vsctl'),
    manyVlanAware: ifupdown2Setting('multiple_vlan_aware_bridge_support') === '1',
  });
  const all = complaint ? [...found, { severity: 'error' as const, text: complaint }] : found;
  // Other warnings are about what a change would do.
  return draft === undefined
    ? all.filter((one) => isError(one) || one.text.id === 'network.unknownOption')
    : all;
}

const addressesOf = (definitions: readonly InterfaceDefinition[]): (string | undefined)[] =>
  definitions.flatMap(({ cidr, cidr6 }) => [cidr?.split('/')[0], cidr6?.split('/')[0]]);

/** Hardware, or the node's end of a virtual cable: an interface that exists without being defined. */
export function isPhysical(name: string): boolean {
  try {
    const kind = readFileSync(`/sys/class/net/${name}/uevent`, 'utf8');
    return !/^DEVTYPE=(bridge|bond|vlan)$/m.test(kind);
  } catch {
    return false;
  }
}
