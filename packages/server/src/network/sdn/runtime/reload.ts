/**
 * Plans the ifupdown2 calls that lead from one SDN interfaces file to another. ifupdown2 is given the devices that
 * differ by name, and a file that does not describe the host's interfaces. It can therefore neither load an edit of
 * those interfaces nor disturb an unchanged network.
 */
import { InterfacesFile } from '../../interfaces-file.ts';
import type { NodePlan } from '../compiler/plan.ts';
import { ownInterfaces, portsOf } from '../compiler/stanzas.ts';
import { minIpv6Mtu } from '../model.ts';

export interface ReloadStep {
  readonly program: 'ifup' | 'ifdown';
  /** In the order in which they must be processed. */
  readonly devices: readonly string[];
  /** The interfaces file for this call. */
  readonly text: string;
}

export interface ReloadInput {
  /** The texts of the SDN interfaces file. Either may have been written by Proxmox VE. */
  readonly from: string;
  readonly to: string;
  /** The plans before and after the change, which determine the devices that belong to SDN. */
  readonly plans: readonly NodePlan[];
  /** Devices that must be brought up even if their stanzas are unchanged. */
  readonly broken: readonly string[];
  /** Devices that must be neither brought up nor taken down. */
  readonly excluded: readonly string[];
  /** Devices whose `linkChanges` have been made. */
  readonly adjusted?: readonly string[];
  /** The node's own interfaces files. A stanza there can give the node an address in a VNet. */
  readonly hostFiles: readonly InterfacesFile[];
  /** Returns the interfaces that the kernel has in a VRF. */
  readonly membersOf: (vrf: string) => readonly string[];
}

interface Device {
  readonly text: string;
  /** The devices that must exist before this one. */
  readonly lowers: readonly string[];
  readonly isVrf: boolean;
}

type Devices = ReadonlyMap<string, Device>;

const lowerKeys = ['bridge-ports', 'vlan-raw-device', 'ovs-bridge', 'vrf', 'bond-slaves', 'vxlan-physdev'];

/** ifupdown2 derives the parent of a VLAN device from its name. */
const parentsByName = (name: string): string[] => /^(.+)\.\d+$/.exec(name)?.slice(1) ?? [];

function devicesIn(files: readonly InterfacesFile[], names: ReadonlySet<string>): Map<string, Device> {
  const devices = new Map<string, Device>();
  for (const file of files)
    for (const stanza of file.ifaces().filter(({ name }) => names.has(name))) {
      const {
        text = '',
        lowers = parentsByName(stanza.name),
        isVrf = false,
      } = devices.get(stanza.name) ?? {};
      const options = file.options(stanza);
      const named = options.flatMap(({ key, value }) =>
        lowerKeys.includes(key.replaceAll('_', '-')) ? value.split(/\s+/) : [],
      );
      devices.set(stanza.name, {
        text: `${text}${file.textOf(stanza).trimEnd()}\n`,
        lowers: [...lowers, ...named.filter((name) => name !== 'none')],
        isVrf: isVrf || options.some(({ key }) => key === 'vrf-table'),
      });
    }
  return devices;
}

/** Returns the devices of an SDN file, including the VLAN ports that have no stanza. */
function sdnDevices(text: string, own: ReadonlySet<string>): Devices {
  const devices = devicesIn([InterfacesFile.parse(text)], own);
  for (const name of [...devices.values()].flatMap(({ lowers }) => lowers))
    if (own.has(name) && !devices.has(name))
      devices.set(name, { text: `iface ${name}\n`, lowers: parentsByName(name), isVrf: false });
  return devices;
}

/** Returns the names with each device after those that it is stacked on. */
function bottomUp(devices: Devices): string[] {
  const seen = new Set<string>();
  const visit = (name: string): string[] => {
    const device = seen.has(name) ? undefined : devices.get(name);
    seen.add(name);
    return device ? [...device.lowers.flatMap(visit), name] : [];
  };
  return [...devices.keys()].flatMap(visit);
}

/**
 * Each host interface that the devices refer to gets an empty stanza. Without one, ifupdown2 would treat it as part
 * of the device above it, and remove its addresses. It would also remove it from a VRF that its stanza does not name.
 */
function fileFor(devices: Devices, additions: Devices, membersOf: ReloadInput['membersOf']): string {
  const all = [...devices].flatMap(([name, device]) => [additions.get(name) ?? [], device].flat());
  const foreign = new Map(all.flatMap(({ lowers }) => lowers).map((name) => [name, '']));
  for (const [vrf, { isVrf }] of devices)
    for (const member of isVrf ? membersOf(vrf) : []) foreign.set(member, `\tvrf ${vrf}\n`);
  return [
    ...[...foreign].flatMap(([name, options]) => (devices.has(name) ? [] : `iface ${name}\n${options}`)),
    ...all.map(({ text }) => text),
  ].join('\n');
}

function devicesOf({ from, to, plans, hostFiles }: ReloadInput) {
  const stanzas = plans.flatMap(ownInterfaces);
  const created = new Set(stanzas.map(({ name }) => name));
  const own = new Set([...created, ...stanzas.flatMap(portsOf)]);
  return {
    created,
    old: sdnDevices(from, own),
    next: sdnDevices(to, own),
    additions: devicesIn(hostFiles, own),
  };
}

const linkOptions = /^[ \t]*(?:mtu|alias) .*\n/gm;
const mtuOf = (device?: Device) => Number(/^[ \t]*mtu (\d+)$/m.exec(device?.text ?? '')?.[1] ?? 0);

export interface LinkChange {
  readonly name: string;
  /** Undefined if it stays as it is. */
  readonly mtu: number | undefined;
  readonly alias: string;
}

/** Returns the devices that differ only in their MTU or alias, from the bottom. They need no ifupdown2, which is slow. */
export function linkChanges(input: ReloadInput): LinkChange[] {
  const { old, next, additions } = devicesOf(input);
  // ifupdown2 derives the MTU of a device without that option from its neighbors.
  const derived = new Set(
    [...next].flatMap(([name, device]) =>
      device.lowers.flatMap((lower) =>
        next.has(lower) && !(mtuOf(device) && mtuOf(next.get(lower))) ? [name, lower] : [],
      ),
    ),
  );
  return bottomUp(next).flatMap((name) => {
    const [before, after] = [old.get(name), next.get(name)];
    if (!before || !after || before.text === after.text) return [];
    if (additions.has(name) || input.excluded.includes(name)) return [];
    if (before.text.replace(linkOptions, '') !== after.text.replace(linkOptions, '')) return [];
    const mtu = mtuOf(after) === mtuOf(before) ? undefined : mtuOf(after);
    if (mtu !== undefined && (Math.min(mtu, mtuOf(before)) < minIpv6Mtu || derived.has(name))) return [];
    return { name, mtu, alias: /^[ \t]*alias (.*)$/m.exec(after.text)?.[1] ?? '' };
  });
}

export function reloadSteps(input: ReloadInput): ReloadStep[] {
  const { broken, excluded, adjusted = [], membersOf } = input;
  const { created, old, next, additions } = devicesOf(input);
  // A VLAN port stays if the node's own configuration has it too.
  const down = bottomUp(old).filter((name) => !next.has(name) && (created.has(name) || !additions.has(name)));
  // A device inherits settings from those below it, such as the MTU.
  const up = new Set<string>();
  for (const name of bottomUp(next)) {
    const { text, lowers = [] } = next.get(name) ?? {};
    const isChanged = text !== old.get(name)?.text && !adjusted.includes(name);
    if (isChanged || broken.includes(name) || lowers.some((lower) => up.has(lower))) up.add(name);
  }
  const step = (program: ReloadStep['program'], names: string[], of: Devices) => {
    const devices = names.filter((name) => !excluded.includes(name));
    return devices.length > 0 ? [{ program, devices, text: fileFor(of, additions, membersOf) }] : [];
  };
  // ifdown processes its arguments from last to first.
  return [...step('ifdown', down, old), ...step('ifup', [...up], next)];
}

/** Returns each interface of the files with the devices that it is directly stacked on. */
export function lowerDevices(files: readonly InterfacesFile[]): Map<string, string[]> {
  const names = new Set(files.flatMap((file) => file.ifaces().map(({ name }) => name)));
  // A VLAN device needs no stanza, as in `bridge-ports trunk.50`.
  const withParents = (name: string): string[] =>
    names.has(name) ? [name] : [name, ...parentsByName(name).flatMap(withParents)];
  return new Map(
    [...devicesIn(files, names)].map(([name, { lowers }]) => [name, lowers.flatMap(withParents)]),
  );
}

export const reloadArguments = ({ program, devices }: ReloadStep, file: string): string[] => [
  `--interfaces=${file}`,
  program === 'ifup' ? '--skip-upperifaces' : '--use-current-config',
  ...devices,
];

/** The kernel supports such ports, and compiler/vlan.ts sets up what ifupdown2 skips. */
export const withoutHarmlessErrors = (output: string): string =>
  output.replace(/^error: .* vlan sub-interface is not supported in a vlan-aware bridge\n?/gm, '');

/** Returns the devices of the plan for which ifupdown2 has reported an error. */
export function failedDevices(plan: NodePlan, output: string): string[] {
  const named = [...withoutHarmlessErrors(output).matchAll(/^error: (?:netlink: )?([\w.-]{1,15}):/gm)].map(
    ([, name]) => name,
  );
  return ownInterfaces(plan).flatMap(({ name }) => (named.includes(name) ? [name] : []));
}
