/** Determines which nodes can accept a guest, from the migration preflight checks and the HA rules. */
import { type TextsByProperty, withTexts } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { haGuests } from '../guests/core/ha-start.ts';
import type { Guest } from '../guests/guest.ts';
import { checkTargetNodes } from '../migration/preflight.ts';
import { currentHaState, type HaServices } from './cluster-state.ts';
import { type PlannedMove, plannedMove } from './placement/planned-move.ts';
import { moveRefusal } from './request-checks.ts';

interface BlockingReasons {
  readonly 'ha-reason'?: string;
  readonly texts?: TextsByProperty;
  readonly unavailable_storages?: string[];
  readonly unavailable_bridges?: string[];
  readonly missing_cpu_flags?: string[];
  readonly 'unavailable-resources'?: string[];
  readonly 'blocking-ha-resources'?: { sid: string; cause: 'node-affinity' | 'resource-affinity' }[];
}

interface MigrationTargets {
  readonly allowed: string[];
  readonly notAllowed: Record<string, BlockingReasons>;
  /** HA guests that would migrate together with this guest. */
  readonly dependent: { 'dependent-ha-resources'?: string[] };
}

/** Checks `target`, or all other nodes if it is undefined. */
export async function migrationTargets(
  services: GuestServices & HaServices,
  guest: Guest,
  target: string | undefined,
): Promise<MigrationTargets> {
  const { membership, settings, store } = services;
  const others = Object.keys(membership.members?.nodes ?? {}).filter(
    (node) => node !== settings.node && (target === undefined || node === target),
  );
  const sid = `${guest.driver.type === 'lxc' ? 'ct' : 'vm'}:${guest.vmid}`;
  const haState = haGuests(store).has(guest.vmid) ? currentHaState(services) : undefined;
  const notAllowed: Record<string, BlockingReasons> = {};
  let companions: PlannedMove['companions'] = [];
  for (const { node, storages, bridges, devices, cpuFlags } of await checkTargetNodes(
    services,
    guest,
    others,
  )) {
    const move = haState && plannedMove(haState, sid, node);
    if (move) companions = move.companions;
    const blocking = move?.blocking ?? [];
    if ([storages, blocking, bridges, devices, cpuFlags].every((list) => list.length === 0)) {
      const reason = haState && moveRefusal(services, sid, node);
      if (reason) notAllowed[node] = withTexts({ 'ha-reason': reason });
      continue;
    }
    notAllowed[node] = {
      ...(storages.length > 0 ? { unavailable_storages: [...storages] } : {}),
      ...(bridges.length > 0 ? { unavailable_bridges: [...bridges] } : {}),
      ...(devices.length > 0 ? { 'unavailable-resources': [...devices] } : {}),
      ...(cpuFlags.length > 0 ? { missing_cpu_flags: [...cpuFlags] } : {}),
      ...(blocking.length > 0 ? { 'blocking-ha-resources': [...blocking] } : {}),
    };
  }
  return {
    allowed: others.filter((node) => !(node in notAllowed)),
    notAllowed,
    dependent: companions.length > 0 ? { 'dependent-ha-resources': [...companions] } : {},
  };
}
