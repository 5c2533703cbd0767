/**
 * Migration precondition handlers, which report what a migration would transfer and which nodes can accept
 * the guest. They run in the daemon, because only the daemon can evaluate HA rules.
 */
import { lxcMigratePrecondition } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { qemuMigratePrecondition } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { type GuestType, readGuest, type StoredGuest } from '../../../guests/core/guest-store.ts';
import { haGuests } from '../../../guests/core/ha-start.ts';
import { isRunning as isContainerRunning } from '../../../guests/lxc/lifecycle/process.ts';
import { isRunning as isVmRunning } from '../../../guests/qemu/lifecycle/process.ts';
import { currentHaState } from '../../../ha/cluster-state.ts';
import { type PlannedMove, plannedMove } from '../../../ha/placement/planned-move.ts';
import { boundMounts, localTrees, missingStoragesOf } from '../../../migration/lxc/plan.ts';
import { findMissingRequirements, guestRequirements } from '../../../migration/preflight.ts';
import { localVolumes, missingStorages } from '../../../migration/qemu/local-volumes.ts';
import { isLiveMigratable, mappedDevices, nodeDevices } from '../../../migration/qemu/node-devices.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function migrationCheckHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, settings, paths, storage } = services;
  table.on(qemuMigratePrecondition, async ({ vmid, target }) => {
    const guest = readGuest(store, 'qemu', settings.node, vmid);
    const running = isVmRunning(paths, vmid);
    const devices = nodeDevices(guest.file.properties);
    const mapped = mappedDevices(devices);
    const nodes = await checkNodes(services, 'qemu', guest, target, (node) =>
      missingStorages(services, guest.file, node),
    );
    const disks = localVolumes(services, guest.file).map(async ({ volid, kind }) => ({
      volid,
      size: (await storage.info(volid)).size,
      cdrom: kind === 'cdrom' || kind === 'cloudinit',
      is_unused: kind === 'unused',
    }));
    return {
      running,
      allowed_nodes: nodes.allowed,
      not_allowed_nodes: nodes.notAllowed,
      ...nodes.dependent,
      local_disks: await Promise.all(disks),
      local_resources: devices.map(({ key }) => key),
      'mapped-resources': mapped.map(({ key }) => key),
      'mapped-resource-info': Object.fromEntries(
        mapped.map((device) => [
          device.key,
          { name: device.mapping.id, 'live-migration': isLiveMigratable(store, device) },
        ]),
      ),
      'has-dbus-vmstate': true,
    };
  });
  table.on(lxcMigratePrecondition, async ({ vmid, target }) => {
    const guest = readGuest(store, 'lxc', settings.node, vmid);
    const nodes = await checkNodes(services, 'lxc', guest, target, (node) =>
      missingStoragesOf(services, guest.file, node),
    );
    const disks = localTrees(services, guest.file).map(async ({ volid }) => ({
      volid,
      size: (await storage.info(volid)).size,
    }));
    return {
      running: isContainerRunning(paths, vmid),
      'allowed-nodes': nodes.allowed,
      'not-allowed-nodes': nodes.notAllowed,
      ...nodes.dependent,
      local_disks: await Promise.all(disks),
      local_resources: boundMounts(guest.file).map(({ key }) => key),
    };
  });
}

interface BlockingReasons {
  readonly unavailable_storages?: string[];
  readonly unavailable_bridges?: string[];
  readonly missing_cpu_flags?: string[];
  readonly 'unavailable-resources'?: string[];
  readonly 'blocking-ha-resources'?: { sid: string; cause: 'node-affinity' | 'resource-affinity' }[];
}

interface CheckedNodes {
  readonly allowed: string[];
  readonly notAllowed: Record<string, BlockingReasons>;
  /** HA guests that would migrate together with this guest. */
  readonly dependent: { 'dependent-ha-resources'?: string[] };
}

async function checkNodes(
  services: DaemonServices,
  type: GuestType,
  guest: StoredGuest,
  target: string | undefined,
  missing: (node: string) => string[],
): Promise<CheckedNodes> {
  const { membership, settings, store } = services;
  const others = Object.keys(membership.members?.nodes ?? {}).filter(
    (node) => node !== settings.node && (target === undefined || node === target),
  );
  const sid = `${type === 'lxc' ? 'ct' : 'vm'}:${guest.vmid}`;
  const present = haGuests(store).has(guest.vmid) ? currentHaState(services) : undefined;
  const notAllowed: Record<string, BlockingReasons> = {};
  let companions: PlannedMove['companions'] = [];
  const needs = await guestRequirements(services, type, guest);
  const lacks = await Promise.all(others.map((node) => findMissingRequirements(services, needs, node)));
  for (const [index, node] of others.entries()) {
    const storages = missing(node);
    const { bridges = [], devices = [], cpuFlags = [] } = lacks[index] ?? {};
    const move = present && plannedMove(present, sid, node);
    if (move) companions = move.companions;
    const blocking = move?.blocking ?? [];
    const blockingReasons = [storages, blocking, bridges, devices, cpuFlags];
    if (blockingReasons.every((list) => list.length === 0)) continue;
    notAllowed[node] = {
      ...(storages.length > 0 ? { unavailable_storages: storages } : {}),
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
