/**
 * Starts guests that are managed by high availability (HA). Another node may take over such a guest at any
 * time, so each start commits a transaction that only one node can win. The guest's first process is placed under the
 * HA guard, and touches no disk until the start has renewed that claim. From then on, the guard stops the process
 * before another node can take over.
 */

import { existsSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { guardStatus, underGuard } from '../../cluster/fencing/guard.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { parseSections, sectionValue } from '../../config-store/documents/section-document.ts';
import { type ConfigStore, ConflictError } from '../../config-store/store.ts';
import { isFrozen } from '../../host/process/activity.ts';
import { cgroupMounts, createGuestCgroup } from '../../host/process/cgroup.ts';
import type { ConfigRules, StartOptions } from './driver.ts';
import type { GuestServices } from './guest-services.ts';
import { claimPath, despiteLabelChanges, type GuestType, guestLabel, readGuest } from './guest-store.ts';
import { fenceDisks, hasDueFence } from './storage-fencing.ts';

export const resourcesPath = catalog.haResources.path();

/** Returns the VMID and type of every HA-managed guest in the cluster. */
export function haGuests(store: Pick<ConfigStore, 'get'>): Map<number, GuestType> {
  return isDisarmed(store) ? new Map() : configuredHaGuests(store);
}

/** Like `haGuests`, but also lists the guests while HA is disarmed. */
export function configuredHaGuests(store: Pick<ConfigStore, 'get'>): Map<number, GuestType> {
  if (!readMembers(store)) return new Map();
  const sections = parseSections(store.get(resourcesPath)?.text ?? '');
  return new Map(
    sections
      .filter(
        (section) =>
          (section.type === 'vm' || section.type === 'ct') && sectionValue(section, 'state') !== 'ignored',
      )
      .map(({ type, id }) => [Number(id), type === 'vm' ? 'qemu' : 'lxc']),
  );
}

/** Returns whether HA has been disabled cluster-wide and the nodes have finished disarming. */
const isDisarmed = (store: Pick<ConfigStore, 'get'>): boolean => disarmOf(store)?.state === 'disarmed';

/** Returns whether the guest must keep its state, because HA is disarmed in the resource mode `freeze`. */
export const isFrozenByDisarm = (store: Pick<ConfigStore, 'get'>, vmid: number): boolean =>
  disarmOf(store)?.mode === 'freeze' && configuredHaGuests(store).has(vmid);

/**
 * Returns whether HA has frozen the guest whose main process is `pid`. Such a guest is neither dead nor hung. No timeout
 * may kill it, and only HA may let it continue.
 */
export const isFrozenByHa = ({ store }: Pick<GuestServices, 'store'>, vmid: number, pid: number): boolean =>
  isFrozen(pid) && haGuests(store).has(vmid);

function disarmOf(store: Pick<ConfigStore, 'get'>) {
  const { value } = catalog.haManagerStatus.inspect(store.get(catalog.haManagerStatus.path())?.text ?? '{}');
  return value ? value.disarm : presumedDisarm(store);
}

/**
 * Stands in for the `disarm` of a damaged manager status. A disarm ends the state `active` of the agents, so HA counts
 * as armed only if an agent reported that state at about the time of the latest report.
 */
export function presumedDisarm(store: Pick<ConfigStore, 'get'>) {
  const document = catalog.haAgentStatus.as<{ readonly state?: string; readonly timestamp?: number }>();
  const agents = Object.keys(readMembers(store)?.nodes ?? {}).flatMap(
    (node) => document.parse(store.get(document.path(node))?.text ?? '{}', node) ?? [],
  );
  const latest = Math.max(...agents.map(({ timestamp = 0 }) => timestamp));
  const isArmed = agents.some(({ state, timestamp = 0 }) => state === 'active' && latest - timestamp < 30);
  return isArmed ? undefined : ({ mode: 'freeze', state: 'disarmed' } as const);
}

/**
 * Returns the guest's epoch, or 0 if the guest does not exist. The epoch is the revision of `vmlist/VMID`,
 * which is rewritten on every HA start and whenever the guest changes nodes.
 */
export const epochOf = (store: Pick<ConfigStore, 'get'>, vmid: number): number =>
  store.get(claimPath(vmid))?.revision ?? 0;

/**
 * Begins a new epoch for a local guest and returns it. Throws if another node has taken over the guest, if
 * `previous` is not its present epoch, or if there is no quorum.
 */
export async function beginEpoch(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  vmid: number,
  previous = epochOf(store, vmid),
): Promise<number> {
  const guest = readGuest(store, type, settings.node, vmid);
  try {
    return await despiteLabelChanges(store, guest, ({ path, revision }) =>
      store.commit(
        [
          { path, revision },
          { path: claimPath(vmid), revision: previous },
        ],
        [{ path: claimPath(vmid), text: `${type} ${settings.node}\n` }],
        { author: 'ha' },
      ),
    );
  } catch (error) {
    if (!(error instanceof ConflictError)) throw error;
    throw new RyokanError(
      'state',
      msg`[ha.takenOver] guest ${vmid} was changed or taken over by another node just now. Try again`,
      { context: { vmid }, cause: error },
    );
  }
}

/**
 * Fences the disks of an HA guest, or of any guest that has a disk whose fence is due. This must happen before the start
 * opens any of them, such as the state of a TPM, because the clients on this node are fenced too.
 */
export async function fenceBeforeStart(
  services: GuestServices,
  rules: ConfigRules,
  vmid: number,
  { withoutQuorum }: Pick<StartOptions, 'withoutQuorum'> = {},
): Promise<void> {
  const isHaGuest = haGuests(services.store).has(vmid);
  if (!isHaGuest && !hasDueFence(services, rules, vmid)) return;
  // The user's confirmation replaces the claim, as in `claimForStart`.
  if (!isHaGuest && withoutQuorum) return fenceDisks(services, rules, vmid);
  await fenceDisks(services, rules, vmid, {
    async claim() {
      if (isHaGuest) await assertGuardAlive(services, rules.type, vmid);
      await beginEpoch(services, rules.type, vmid);
    },
    confirm: () => confirmOwner(services, rules.type, vmid),
  });
}

/**
 * Throws unless a quorum confirms that the guest belongs to this node. A query for the clients of a disk can outlast an
 * outage and a takeover, and then returns the client of the next owner.
 */
export async function confirmOwner(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  type: GuestType,
  vmid: number,
): Promise<void> {
  const claim = { path: claimPath(vmid), revision: epochOf(store, vmid) };
  readGuest(store, type, settings.node, vmid);
  await store.commit([claim], []);
}

export interface GuardedStart {
  /** The command prefix that runs a process under the HA guard. It is empty for a guest without HA. */
  readonly prefix: readonly string[];
  /**
   * Must be called once the guard has admitted the process, which must touch no disk until this has resolved. Rejects if
   * the guest has changed owners since the start began. The guard cannot know that, because a start can stall without a
   * process while its node is fenced and rejoins. It is a write, so that a takeover that is under way fails.
   */
  readonly renewClaim?: () => Promise<unknown>;
}

/**
 * Prepares a start under the HA guard, if the guest is under HA. `groups` are the cgroups that the process joins. For an incoming
 * migration, the new epoch begins later, when this node becomes the owner.
 */
export async function guardedStart(
  services: GuestServices,
  rules: ConfigRules,
  vmid: number,
  groups: readonly string[],
  isIncoming = false,
): Promise<GuardedStart> {
  if (!haGuests(services.store).has(vmid)) return { prefix: [] };
  const { type } = rules;
  if (groups.length === 0)
    throw new RyokanError(
      'unsupported',
      msg`[ha.noControlGroup] ${guestLabel(type)} ${vmid} is under high availability, but this node has no control groups by which it could be stopped surely`,
    );
  await assertGuardAlive(services, type, vmid);
  const prefix = underGuard(services.paths, vmid, groups);
  if (isIncoming) return { prefix };
  const epoch = await beginEpoch(services, type, vmid);
  await services.beforeAttach?.(vmid);
  return { prefix, renewClaim: () => beginEpoch(services, type, vmid, epoch) };
}

async function assertGuardAlive(services: GuestServices, type: GuestType, vmid: number): Promise<void> {
  if ((await guardStatus(services.paths))?.phase !== 'alive')
    throw new RyokanError(
      'state',
      msg`[ha.notProtected] ${guestLabel(type)} ${vmid} is under high availability and can only start while this node is in contact with the majority of the cluster and its watchdog runs. 'ha-manager status' shows the state of the nodes`,
    );
}

/**
 * Creates the cgroup that holds a container's first process until LXC has created the container's own
 * cgroups. The HA guard relies on this cgroup's name.
 */
export function containerStartGroup(
  { settings }: Pick<GuestServices, 'settings'>,
  vmid: number,
  { v1, v2 } = cgroupMounts(),
): string[] {
  const mount = v1.freezer ?? v2?.path;
  if (mount === undefined) return [];
  const folder = join(mount, settings.controlGroup, `${vmid}-start`);
  createGuestCgroup(folder);
  return [folder];
}

/** Removes the start cgroup. Call this after LXC has moved the processes out of it. */
export function removeStartGroup(groups: readonly string[]): void {
  for (const folder of groups) {
    try {
      if (existsSync(folder)) rmdirSync(folder);
    } catch {
      // The cgroup still contains processes. The next start reuses it.
    }
  }
}
