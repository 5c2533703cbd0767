/**
 * Starts of guests under high availability. Another node may take such a guest over at any time, so a start is a
 * transaction that one of two nodes wins, and its process belongs to the guard before it touches a disk: should this node lose
 * the others between two of these steps, the guard kills what has been started.
 */
import { existsSync, mkdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { guardStatus, underGuard } from '../../cluster/fencing/guard.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { parseSections, sectionValue } from '../../config-store/documents/section-document.ts';
import { type ConfigStore, ConflictError } from '../../config-store/store.ts';
import { cgroupMounts } from '../../host/process/cgroup.ts';
import { seizeDisks } from '../storage-fencing.ts';
import type { GuestKind } from './guest-kind.ts';
import type { GuestServices } from './guest-services.ts';
import { claimPath, type GuestType, readGuest } from './guest-store.ts';

const resourcesPath = 'ha/resources.cfg';
const managerStatusPath = 'ha/manager_status';

/** VMIDs of all guests of the cluster that HA looks after. */
export function haGuests(store: Pick<ConfigStore, 'get'>): Map<number, GuestType> {
  if (!readMembers(store) || isDisarmed(store)) return new Map();
  const sections = parseSections(store.get(resourcesPath)?.text ?? '');
  return new Map(
    sections
      .filter((one) => (one.type === 'vm' || one.type === 'ct') && sectionValue(one, 'state') !== 'ignored')
      .map(({ type, id }) => [Number(id), type === 'vm' ? 'qemu' : 'lxc']),
  );
}

/** Users have switched HA off for the whole cluster, and the nodes have followed. */
function isDisarmed(store: Pick<ConfigStore, 'get'>): boolean {
  const text = store.get(managerStatusPath)?.text;
  if (text === undefined) return false;
  return (JSON.parse(text) as { disarm?: { state?: string } }).disarm?.state === 'disarmed';
}

/**
 * The epoch of a guest: the revision of `vmlist/VMID`, which every start under HA and every change of its node writes anew. 0: there
 * is no such guest.
 */
export const epochOf = (store: Pick<ConfigStore, 'get'>, vmid: number): number =>
  store.get(claimPath(vmid))?.revision ?? 0;

/** Begins a new epoch of a guest of this node. Rejects when another node has taken it over, or without a quorum. */
export async function beginEpoch(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  vmid: number,
): Promise<void> {
  const guest = readGuest(store, type, settings.node, vmid);
  const claim = store.get(claimPath(vmid));
  try {
    await store.commit(
      [
        { path: guest.path, revision: guest.revision },
        { path: claimPath(vmid), revision: claim?.revision ?? 0 },
      ],
      [{ path: claimPath(vmid), text: `${type} ${settings.node}\n` }],
      { author: 'ha' },
    );
  } catch (error) {
    if (!(error instanceof ConflictError)) throw error;
    throw new RyokanError(
      'state',
      msg('ha.takenOver')`Guest ${vmid} was changed or taken over by another node just now. Try again`,
      { context: { vmid }, cause: error },
    );
  }
}

/**
 * What stands before the program of an HA guest; empty for any other guest. `groups`: control groups that it joins. An arriving
 * guest gets its epoch when it belongs to this node.
 */
export async function guardedStart(
  services: GuestServices,
  { type, label }: Pick<GuestKind, 'type' | 'label'>,
  vmid: number,
  groups: readonly string[],
  arrives = false,
): Promise<string[]> {
  if (!haGuests(services.store).has(vmid)) return [];
  if (groups.length === 0)
    throw new RyokanError(
      'unsupported',
      msg(
        'ha.noControlGroup',
      )`${label} ${vmid} is under high availability, but this node has no control groups by which it could be stopped surely`,
    );
  if ((await guardStatus(services.paths))?.phase !== 'alive')
    throw new RyokanError(
      'state',
      msg(
        'ha.notProtected',
      )`${label} ${vmid} is under high availability and can only start while this node is in contact with the majority of the cluster and its watchdog runs. 'ha-manager status' shows the state of the nodes`,
    );
  if (!arrives) {
    await beginEpoch(services, type, vmid);
    await seizeDisks(services, type, vmid);
  }
  return underGuard(services.paths, vmid, groups);
}

/** A container's first process is in this group until LXC has made those of the container; the guard knows its name. */
export function containerStartGroup({ settings }: Pick<GuestServices, 'settings'>, vmid: number): string[] {
  const { v1, v2 } = cgroupMounts();
  const mount = v1.freezer ?? v2?.path;
  if (mount === undefined) return [];
  const folder = join(mount, settings.controlGroup, `${vmid}-start`);
  mkdirSync(folder, { recursive: true, mode: 0o755 });
  return [folder];
}

/** Once LXC has moved the processes out of it. */
export function removeStartGroup(groups: readonly string[]): void {
  for (const folder of groups) {
    try {
      if (existsSync(folder)) rmdirSync(folder);
    } catch {
      // Something is still in it; the next start uses it again.
    }
  }
}
