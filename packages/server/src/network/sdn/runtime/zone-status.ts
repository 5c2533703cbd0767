/** Compares the zones of the running configuration with the state of this node. Starts no process. */

import { type AnyText, msg } from '@ryokan/api/text.ts';
import { isOnNode, type RunningConfig } from '../model.ts';
import { readApplied } from './applied.ts';
import { brokenDevices } from './devices.ts';

type Status = 'available' | 'pending' | 'error';

interface VnetStatus {
  readonly vnet: string;
  readonly status: Status;
  readonly reason?: AnyText | undefined;
}

export interface ZoneStatus {
  readonly zone: string;
  readonly status: Status;
  readonly vnets: readonly VnetStatus[];
}

export function zoneStatuses(config: RunningConfig, node: string, dataFolder: string): ZoneStatus[] {
  const zones = config.zones.filter((zone) => isOnNode(zone, node));
  if (zones.length === 0) return [];
  const { plan, version } = readApplied(dataFolder);
  const broken = new Set(brokenDevices(plan));
  const planned = new Set(plan.vnets.map(({ name }) => name));
  const problems = Map.groupBy(plan.problems, ({ zone }) => zone);
  const vnetsByZone = Map.groupBy(config.vnets, ({ zone }) => zone);
  const statusOf = (vnet: string, zone: string): VnetStatus => {
    if (version < config.version) return { vnet, status: 'pending' };
    if (broken.has(vnet))
      return {
        vnet,
        status: 'error',
        reason: msg`[sdnNode.devicesDown] SDN interfaces are missing, down or disconnected.`,
      };
    const reason = problems.get(zone)?.[0]?.text;
    return { vnet, status: planned.has(vnet) ? 'available' : 'error', reason };
  };
  return zones.map(({ id }) => {
    const vnets = (vnetsByZone.get(id) ?? []).map((vnet) => statusOf(vnet.id, id));
    return {
      zone: id,
      status: vnets.find(({ status }) => status !== 'available')?.status ?? 'available',
      vnets,
    };
  });
}
