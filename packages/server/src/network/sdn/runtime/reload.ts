/** Chooses the ifupdown2 commands that lead from one plan to another, and evaluates their errors. */
import { isDeepStrictEqual } from 'node:util';
import type { NodePlan } from '../compiler/plan.ts';
import { ownInterfaces } from '../compiler/stanzas.ts';

export type IfupdownCommand = readonly [program: string, ...args: string[]];

export const fullReload: IfupdownCommand = ['ifreload', '-a'];

export interface PartialReload {
  readonly down: readonly string[];
  readonly up: readonly string[];
}

/** Returns the devices of each VNet that is stacked on no other interface, with the port before its bridge. */
const standaloneDevices = ({ vnets }: NodePlan): string[][] =>
  vnets
    .filter(({ transport, vrf }) => transport !== 'vlan' && !vrf)
    .map(({ name, transport }) => (transport === 'vxlan' ? [`vxlan_${name}`, name] : [name]));

/**
 * Returns the devices to reload if only simple and VXLAN zones differ. A full reload would take longer, and would
 * also load edits of /etc/network/interfaces that the administrator has not applied yet.
 */
export function partialReload(
  from: NodePlan,
  to: NodePlan,
  broken: readonly string[],
): PartialReload | undefined {
  const stanzasOf = (plan: NodePlan, device: string) => plan.interfaces.filter(({ name }) => name === device);
  const differs = (device: string) =>
    broken.includes(device) || !isDeepStrictEqual(stanzasOf(from, device), stanzasOf(to, device));
  for (const plan of [from, to]) {
    const standalone = standaloneDevices(plan).flat();
    if (plan.interfaces.some(({ name }) => !standalone.includes(name) && differs(name))) return undefined;
  }
  return {
    down: standaloneDevices(from)
      .flat()
      .filter((device) => stanzasOf(to, device).length === 0)
      .reverse(),
    up: standaloneDevices(to)
      .filter((devices) => devices.some(differs))
      .flat(),
  };
}

/** The kernel supports such ports, and compiler/vlan.ts sets up what ifupdown2 skips. */
export const withoutHarmlessErrors = (output: string): string =>
  output.replace(/^error: .* vlan sub-interface is not supported in a vlan-aware bridge\n?/gm, '');

/** Returns the devices of the plan for which ifupdown2 has reported an error. It also reports those of the host. */
export function failedDevices(plan: NodePlan, output: string): string[] {
  const named = [...withoutHarmlessErrors(output).matchAll(/^error: (?:netlink: )?([\w.-]{1,15}):/gm)].map(
    ([, name]) => name,
  );
  return ownInterfaces(plan).flatMap(({ name }) => (named.includes(name) ? [name] : []));
}
