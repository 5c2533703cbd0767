/** Deletes the items of a list from `holdings.ts`. No other code of a class deletes data. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { lxcDestroy } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuDestroy } from '@ryokan/api/methods/qemu/qemu.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { editAccess } from '../access/access-documents.ts';
import { removeUserFrom } from '../access/users.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { parseSections } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { guestLabel } from '../guests/core/guest-store.ts';
import { currentIdentity, isSameGuest } from '../guests/core/identity.ts';
import { chargedVolumes } from '../guests/core/quota/charged-volumes.ts';
import { chargeBackupsToParent } from '../guests/core/quota/release.ts';
import { loadGuest } from '../guests/guest.ts';
import { portRangeOfPool, setPortRange } from '../guests/network/port-ranges.ts';
import { powerMethods } from '../guests/power-methods.ts';
import { isOn } from '../storage/core/config/storage-config.ts';
import { waitUntil } from '../util/wait-until.ts';
import { editQuotas, forgetMember, type Member, type StoredClass, saveMember } from './documents.ts';
import { ownGroupOf } from './enrollment.ts';
import {
  type GuestHolding,
  type Holding,
  isAttached,
  isPoolRemovable,
  poolKept,
  type VolumeHolding,
} from './holdings.ts';
import type { Predecessor } from './member-guests.ts';
import { removeNetworks } from './networks.ts';
import { accountsOfClass, otherGuests, ownGuests } from './ownership.ts';
import { type ClassRun, isRunning, separateSteps, stepsOn } from './run.ts';

const haStopTimeoutMs = 300_000;

/**
 * A large list takes minutes, so each item is checked again, and is skipped if it is no longer the member's.
 * Guests that need a successor are added to `predecessors`, even if a later item fails.
 */
export async function deleteHoldings(
  run: ClassRun,
  target: StoredClass,
  list: readonly Holding[],
  predecessors: Map<string, Predecessor> = new Map(),
): Promise<void> {
  const items = list.filter(({ kept }) => !kept);
  for (const item of items) {
    if (item.kind === 'guest') await deleteGuest(run, item, predecessors);
    if (item.kind === 'volume') await deleteVolume(run, item);
  }
  if (items.some(({ kind }) => kind === 'pool' || kind === 'group'))
    await deleteEnrollments(run, target, items);
}

const guestsOf = (store: ConfigStore, member: Member): number[] => [
  ...ownGuests(store, member).map(({ vmid }) => vmid),
  ...otherGuests(store, member),
];

function listedGuestExists(store: ConfigStore, { vmid, identity }: GuestHolding | VolumeHolding): boolean {
  const current = currentIdentity(store, vmid);
  return identity !== undefined && current !== undefined && isSameGuest(identity, current);
}

const isHaResource = (store: ConfigStore, vmid: number): boolean =>
  parseSections(store.get(catalog.haResources.path())?.text ?? '').some(({ id }) => Number(id) === vmid);

async function deleteGuest(
  run: ClassRun,
  item: GuestHolding,
  predecessors: Map<string, Predecessor>,
): Promise<void> {
  const { services, caller, task } = run;
  const { store } = services;
  const { member, vmid, replacedFrom } = item;
  if (!listedGuestExists(store, item) || !guestsOf(store, member).includes(vmid)) return;
  const guest = loadGuest(services, vmid);
  const { type } = guest.driver;
  // The API checks these too, but only after the guest has been stopped.
  caller.authorize(`/vms/${vmid}`, ['VM.Allocate']);
  if (isOn(guest.config.properties.protection))
    throw new RyokanError(
      'state',
      msg`[class.guestProtected] ${guestLabel(type)} ${vmid} is protected. Turn its protection off first`,
    );
  const isManaged = isHaResource(store, vmid);
  const wasRunning = await isRunning(run, guest);
  if (wasRunning) {
    caller.authorize(`/vms/${vmid}`, ['VM.PowerMgmt']);
    // HA runs the shutdowns of its guests itself, and stops a guest that ignores one.
    if (!isManaged) await run.abortShutdowns(guest.node, vmid);
    await separateSteps(run, guest.node).step(powerMethods[type].stop, { vmid, 'overrule-shutdown': true });
    // For an HA guest, that task ends as soon as the request is queued.
    const options = { intervalMs: 250, timeoutMs: haStopTimeoutMs, signal: task.signal };
    await waitUntil(async () => !(await isRunning(run, guest)), options);
  }
  const keepsJobs = replacedFrom !== undefined && !isManaged;
  await stepsOn(run, guest.node).step(type === 'qemu' ? qemuDestroy : lxcDestroy, {
    vmid,
    purge: !keepsJobs,
  });
  // The record of a replaced guest stays, because the successor takes its port and its VMID in the jobs from there.
  if (replacedFrom !== undefined) predecessors.set(replacedFrom, { wasRunning });
  else
    await saveMember(
      store,
      member,
      { guests: member.record.guests.filter((record) => record.vmid !== vmid) },
      task.user,
    );
  if (replacedFrom !== undefined && isManaged)
    task.warn(
      msg`[class.leftHa] Guest ${vmid} was removed from HA and from the jobs that listed it. Ask an administrator to add the new guest`,
    );
  await chargeBackupsToParent(store, member.pool, vmid, task.user);
}

/** Warns about a volume that cannot be deleted, and keeps it. */
async function deleteVolume(run: ClassRun, item: VolumeHolding): Promise<void> {
  const {
    services: { store },
    task,
  } = run;
  const { id: volid, node, member, vmid } = item;
  const isCharged = chargedVolumes(store).some(
    (charge) => charge.volid === volid && charge.node === node && charge.pool === member.pool,
  );
  if (!isCharged || listedGuestExists(store, item) || isAttached(store, vmid, volid)) return;
  try {
    await run.removeVolume({ node, storage: parseVolumeId(volid).storage, volume: volid });
    task.log(msg`[storage.volumeRemoved] removed volume '${volid}'`);
  } catch (error) {
    task.signal.throwIfAborted();
    if (!(error instanceof RyokanError && error.code === 'not-found'))
      task.warn(msg`[storage.volumeNotRemoved] volume '${volid}' was not removed: ${textOf(error)}`);
  }
}

/** Deletes the networks, accounts and pools of the members who have no guests, with one write to each document. */
async function deleteEnrollments(
  run: ClassRun,
  target: StoredClass,
  items: readonly Holding[],
): Promise<void> {
  const { store } = run.services;
  const author = run.task.user;
  const listed = (kind: Holding['kind']) =>
    new Set(items.flatMap((item) => (item.kind === kind ? item.id : [])));
  const [pools, accounts, groups] = [listed('pool'), listed('account'), listed('group')];
  const isEmpty = (member: Member) => guestsOf(store, member).length === 0;
  const leaving = target.members.filter(({ pool }) => pools.has(pool));
  const emptied = leaving.filter(isEmpty);
  await removeNetworks(run, emptied);
  // That takes seconds, in which a member who is still in the group can start a clone.
  const gone = emptied.filter(isEmpty);
  const isLast = gone.length === target.members.length;
  for (const member of leaving)
    if (otherGuests(store, member).length > 0) run.task.warn(poolKept(member.pool));
  const deletedPools = await editAccess(store, author, (state) => {
    const { config, before } = state;
    const own = accountsOfClass(store, target);
    for (const member of gone)
      if (accounts.has(member.record.user) && own.has(member)) removeUserFrom(state, member.record.user);
    const group = ownGroupOf(before, target);
    if (isLast && group !== undefined && groups.has(group)) {
      config.groups.delete(group);
      config.acl.delete(`/access/groups/${group}`);
      for (const node of config.acl.values()) node.groups.delete(group);
    }
    const ids = gone.map(({ pool }) => pool);
    if (isLast && pools.has(target.pool) && isPoolRemovable(store, target)) ids.push(target.pool);
    for (const id of ids) {
      config.pools.delete(id);
      config.acl.delete(`/pool/${id}`);
    }
    return ids;
  });
  await editQuotas(store, author, (quotas) => {
    for (const pool of deletedPools) quotas.delete(pool);
  });
  for (const pool of deletedPools)
    if (portRangeOfPool(store, pool)) await setPortRange(store, pool, undefined, author);
  for (const member of gone) await forgetMember(store, member, author);
  const forgotten = new Set(gone);
  target.members = target.members.filter((member) => !forgotten.has(member));
}
