/** Asks other nodes for the facts that decide whether a guest of this node can migrate to them. */

import type { Method, ParamsOf } from '@ryokan/api/method.ts';
import { dirMappings, pciMappings, usbMappings } from '@ryokan/api/methods/cluster/cluster-mapping.ts';
import { nodeArrivalProbes } from '@ryokan/api/methods/guests/migration-blockers.ts';
import { nodeNetwork } from '@ryokan/api/methods/network/node-network.ts';
import { clusterCpuFlags } from '@ryokan/api/methods/qemu/cluster-qemu.ts';
import type { ClusterClient } from '../cluster/rpc/cluster-client.ts';
import { clusterClient } from '../cluster/rpc/cluster-client.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { MappingKind } from '../guests/core/mappings.ts';
import type { Guest } from '../guests/guest.ts';
import { compare, type Verdict } from './compare.ts';
import { factsOf, type NodeReport } from './facts.ts';
import { type CpuRequirements, cpuRequirements } from './qemu/cpu-requirements.ts';
import { type Requirement, requirementsOf } from './requirements.ts';

/** A slow node delays the verdicts about several nodes by at most this long. Its own verdict is then `unknown`. */
export const surveyTimeoutMs = 3000;

const mappingLists = { pci: pciMappings.list, usb: usbMappings.list, dir: dirMappings.list };

interface SurveyOptions {
  readonly timeoutMs?: number | undefined;
  /** Nodes for which this returns false are judged by the configuration alone. */
  readonly isOnline?: (node: string) => boolean;
}

export async function freshVerdicts(
  services: GuestServices,
  guest: Guest,
  nodes: readonly string[],
  { timeoutMs, isOnline = () => true }: SurveyOptions = {},
): Promise<(Verdict & { readonly node: string })[]> {
  const { vmid, config, driver } = guest;
  const needs = requirementsOf(services, guest, guest.isRunning() ? 'online' : 'offline');
  // If the CPU query fails, an incompatibility still surfaces when QEMU starts on the target.
  const cpu =
    driver.type === 'qemu'
      ? await cpuRequirements(services, vmid, config.properties).catch(() => undefined)
      : undefined;
  return Promise.all(
    nodes.map(async (node) => {
      const client = clusterClient(services, timeoutMs ? { signal: AbortSignal.timeout(timeoutMs) } : {});
      const report = isOnline(node) ? await askNode(client, node, vmid, needs, cpu) : {};
      // A node that reports no flags at all lacks the accelerator.
      const flags = cpu && report.cpuFlags?.length === 0 ? [cpu.accelerator] : (cpu?.flags ?? []);
      const cpuNeeds = flags.map((name) => ({ kind: 'cpu-flag' as const, name }));
      return { node, ...compare([...needs, ...cpuNeeds], factsOf(services, node, report)) };
    }),
  );
}

/** Each fact has its own query, so that a failed one leaves the others intact. */
async function askNode(
  client: ClusterClient,
  node: string,
  vmid: number,
  needs: readonly Requirement[],
  cpu: CpuRequirements | undefined,
): Promise<NodeReport> {
  const ask = <M extends Method>(isNeeded: boolean, method: M, params: ParamsOf<M>) =>
    isNeeded ? client.getOnce(node, method, params).catch(() => undefined) : undefined;
  const has = (...kinds: Requirement['kind'][]) => needs.some(({ kind }) => kinds.includes(kind));
  const usable = async (kind: MappingKind) => {
    const isNeeded = needs.some((need) => need.kind === 'device' && need.mapping?.kind === kind);
    const rows: CheckedMapping[] | undefined = await ask(isNeeded, mappingLists[kind], {
      'check-node': node,
    });
    return rows?.filter((row) => isUsable(row, node)).map(({ id }) => id);
  };
  const [bridges, flags, probes, pci, usb, dir] = await Promise.all([
    ask(has('bridge'), nodeNetwork, { node, type: 'any_bridge' }),
    cpu && ask(true, clusterCpuFlags, { accel: cpu.accelerator }),
    ask(has('snippet', 'path', 'check'), nodeArrivalProbes, { node, vmid }),
    usable('pci'),
    usable('usb'),
    usable('dir'),
  ]);
  return {
    ...probes,
    bridges: bridges?.map(({ iface }) => iface),
    cpuFlags: flags?.map(({ name }) => name),
    mappings: { pci, usb, dir },
  };
}

interface CheckedMapping {
  readonly id: string;
  readonly map: readonly string[];
  readonly checks?: readonly { readonly severity: string }[];
  /** Equivalent of `checks` for USB mappings. */
  readonly error?: readonly { readonly severity: string }[];
}

/**
 * Returns whether a mapping is usable on the node. A mapping with several devices on the node always counts
 * as usable. One working device is enough, and the node does not report which device has a problem.
 */
export function isUsable(mapping: CheckedMapping, node: string): boolean {
  const devices = mapping.map.filter((text) => text.split(',').includes(`node=${node}`)).length;
  const problems = mapping.checks ?? mapping.error ?? [];
  return devices > 1 || (devices === 1 && problems.length === 0);
}
