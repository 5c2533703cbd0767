/** Steps that remove disks, and that restore and delete the entries of the trash. */
import type { GuestChange } from '../action.ts';
import { taskFaults } from '../faults/injector.ts';
import { type Content, type Guest, type Model, type TrashEntry, unusedDisks } from '../model.ts';
import { listTrash } from '../oracle/check-trash.ts';
import { settingDifferences } from '../oracle/settings.ts';
import type { Simulation } from '../simulation.ts';
import { stopped } from './guests.ts';
import { apiCall, guestPath, pickAny, pickGuest, type Step } from './step.ts';

/** Guests that return under another VMID add to those of the other steps. */
const maxGuests = 6;

const spareKeys = ({ volids }: Guest): string[] =>
  Object.keys(volids).filter((key) => key !== 'scsi0' && key !== 'rootfs');

export const removeDisk: Step = async (simulation) => {
  const guest = pickGuest(simulation, (other) => other.snapshots.size === 0 && spareKeys(other).length > 0);
  if (guest) await removeDiskOf(simulation, guest);
};

/** Detaches a disk and then removes it. The guest must not have snapshots. */
export async function removeDiskOf(simulation: Simulation, picked: Guest): Promise<void> {
  const guest = await stopped(simulation, picked);
  const { vmid } = guest;
  const key = simulation.random.pick(spareKeys(guest));
  const volid = guest.volids[key] as string;
  const { [key]: _removed, ...contents } = guest.contents;
  const expected = () => ({ ...guest, contents });
  const path = `${guestPath(guest)}/config`;
  await simulation.perform({
    kind: 'detach disk',
    ...apiCall(simulation, 'PUT', path, { delete: key }),
    guest: { vmid, expected },
  });
  const unused = unusedDisks(simulation.model.guests.get(vmid) as Guest).find(([, id]) => id === volid);
  await simulation.perform({
    kind: 'remove disk',
    ...apiCall(simulation, 'PUT', path, { delete: unused?.[0] ?? 'unused' }),
    guest: { vmid, expected, deletes: [volid] },
    trash: { adds: 'disk' },
  });
}

/** Returns the guest that has the identity of the entry's guest now. */
function presentGuest({ guests }: Model, { guest: { vmid, uid } }: TrashEntry): Guest | undefined {
  return [guests.get(vmid), ...guests.values()].find((guest) => guest?.uid === uid);
}

/** A removed guest returns with all its data and settings, and under another VMID if its own is taken. */
function guestReturns(model: Model, entry: TrashEntry, vmid: number): GuestChange {
  const { guest, detached } = entry;
  // A backup of the guest has been restored meanwhile, and two guests must not share an identity.
  const ignored = presentGuest(model, entry) ? /^(?:meta|smbios1|vmgenid)$/ : undefined;
  return {
    vmid,
    uid: 'any',
    expected: () => guest,
    settings: (found) => settingDifferences(guest, found, ignored),
    detaches: (found) =>
      unusedDisks(guest).flatMap(([key, volid]) => {
        const content = detached.get(volid)?.content;
        return content ? [[found.config[key] ?? key, content] as const] : [];
      }),
  };
}

function diskReturns({ volumes: [volid = ''], detached }: TrashEntry, present: Guest): GuestChange {
  const known = unusedDisks(present).map(([, id]) => id);
  return {
    vmid: present.vmid,
    expected: () => present,
    settings: (found) => settingDifferences(present, found, /^unused/),
    detaches(found) {
      const returned = unusedDisks(found).find(([, id]) => !known.includes(id));
      return [[returned?.[1] ?? `the successor of ${volid}`, detached.get(volid)?.content as Content]];
    },
  };
}

/**
 * The disks that a restore or rollback has left alone are not in its entry, and keep their present data. Returns
 * undefined if the guest no longer has one of them.
 */
function stateReturns(model: Model, entry: TrashEntry, present: Guest): GuestChange | undefined {
  const { guest, kind, volumes } = entry;
  const contents = { ...guest.contents };
  for (const [key, volid] of Object.entries(guest.volids).filter(([, id]) => !volumes.includes(id))) {
    const presentKey = Object.keys(present.volids).find((other) => present.volids[other] === volid);
    const isUnused = unusedDisks(present).some(([, id]) => id === volid);
    const content = presentKey
      ? present.contents[presentKey]
      : isUnused && model.detached.get(volid)?.content;
    if (!content) return undefined;
    contents[key] = content;
  }
  // A rollback changes neither the snapshots nor the firewall. The snapshot in `parent` may have been deleted since.
  const isRollback = kind === 'rollback';
  const ignored = isRollback ? /^(?:unused\d+|parent|firewall rules)$/ : /^unused/;
  const returning = [...guest.snapshots].map(([name, saved]) => {
    const isKept = ([key]: [string, Content]) =>
      !entry.lostSnapshots.includes(`${guest.volids[key]}@${name}`);
    return [name, Object.fromEntries(Object.entries(saved).filter(isKept))] as const;
  });
  return {
    vmid: present.vmid,
    expected: () => ({ contents, snapshots: isRollback ? present.snapshots : new Map(returning) }),
    settings: (found) => settingDifferences(guest, found, ignored),
    deletes: Object.values(present.volids),
    reattaches: true,
  };
}

async function changeOf(simulation: Simulation, entry: TrashEntry): Promise<GuestChange | undefined> {
  const { model, environment } = simulation;
  if (entry.kind === 'guest') {
    const listed = (await listTrash(environment.client)).find(({ id }) => id === entry.id);
    const vmid = model.guests.has(entry.guest.vmid) ? listed?.['restore-vmid'] : entry.guest.vmid;
    if (vmid === undefined || model.guests.has(vmid)) throw new Error(`the trash offers the VMID ${vmid}`);
    return guestReturns(model, entry, vmid);
  }
  const present = presentGuest(model, entry);
  // The model does not describe the exchange of identities.
  if (!present || entry.isOfReplacedGuest) return undefined;
  if (entry.kind === 'disk') return diskReturns(entry, present);
  // The undo overwrites these images, so the guest must still have them.
  if (!entry.heldIn.every((volid) => Object.values(present.volids).includes(volid))) return undefined;
  // A VM without an operating system ignores the shutdown.
  return stateReturns(model, entry, present.type === 'qemu' ? await stopped(simulation, present) : present);
}

/** Returns whether the entry has been restored. */
export async function undoEntry(simulation: Simulation, entry: TrashEntry): Promise<boolean> {
  const guest = await changeOf(simulation, entry);
  if (!guest) return false;
  const { id, kind } = entry;
  return simulation.perform({
    kind: `undo (${kind})`,
    ...apiCall(simulation, 'POST', `trash/${id}`),
    faults: taskFaults,
    guest,
    trash: { restores: id, ...((kind === 'restore' || kind === 'rollback') && { adds: kind }) },
  });
}

export const undo: Step = async (simulation) => {
  const { trash, guests } = simulation.model;
  const entries = [...trash.values()].filter(({ kind }) => kind !== 'guest' || guests.size < maxGuests);
  const entry = simulation.random.chance(0.5) ? entries.at(-1) : pickAny(simulation, entries);
  if (entry) await undoEntry(simulation, entry);
};

export const deleteEntry: Step = async (simulation) => {
  const id = pickAny(simulation, simulation.model.trash.keys());
  if (id === undefined) return;
  const call = apiCall(simulation, 'DELETE', `trash/${id}`);
  await simulation.perform({
    kind: 'delete entry',
    ...call,
    faults: taskFaults,
    retry: call.run,
    trash: { deletes: id },
  });
};
