/** Handlers that list, restore and delete the entries of the trash. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { trashDelete, trashList, trashRestore } from '@ryokan/api/methods/storage/trash.ts';
import { joinTexts, msg, withTexts } from '@ryokan/api/text.ts';
import { reportConsequences, skipInDryRun } from '../../../config-store/dry-run.ts';
import { guestLabel, guestOwner } from '../../../guests/core/guest-store.ts';
import { heldConsequences } from '../../../guests/core/trash/held-consequences.ts';
import { dependentConsequence, guestConsequence } from '../../../guests/core/trash/move-in.ts';
import type { Services } from '../../../node/services.ts';
import { entriesFor, presentVmid } from '../../../procedures/trash/access.ts';
import { requireVolumes } from '../../../procedures/trash/move-out.ts';
import {
  defaultVmid,
  isEncryptedEntry,
  restoreRemovedGuest,
  spareVmid,
} from '../../../procedures/trash/restore-guest.ts';
import {
  assertReachesGuest,
  requireRecipient,
  restoreDisk,
  restoreState,
} from '../../../procedures/trash/restore-state.ts';
import { requireHeldDisks, storageChanges } from '../../../procedures/trash/state-disks.ts';
import {
  describeEntry,
  disksOf,
  findEntry,
  noEntry,
  type TrashEntry,
  trashEntries,
} from '../../../storage/trash/entries.ts';
import { isDiscarded } from '../../../storage/trash/held.ts';
import { deleteEntry, dependentEntries, isReachable } from '../../../storage/trash/trash.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';

const sizeOf = (entry: TrashEntry): number => disksOf(entry).reduce((sum, { bytes }) => sum + bytes, 0);

export function trashHandlers(table: HandlerTable, services: Services): void {
  const { store, settings } = services;

  /** A limited user cannot tell the entry of another user from a missing one. */
  const requireEntry = (id: string, call?: Call, { isDeletion = false } = {}): TrashEntry => {
    const entry = findEntry(store, settings.node, id);
    const isHidden = (caller: Call) =>
      entry ? entriesFor(store, caller, [entry]).length === 0 : !caller.canEverywhere(['VM.Allocate']);
    if (call && isHidden(call))
      throw new RyokanError(
        'forbidden',
        msg`[trash.forbidden] the trash has no entry '${id}' that you may use`,
      );
    if (!entry || (entry.unfinished && !(isDeletion && isDiscarded(entry)))) throw noEntry(id);
    if (isReachable(services, entry)) return entry;
    // The other node would refuse a restore too.
    if (!isDeletion) assertReachesGuest(services, entry);
    throw new RyokanError(
      'state',
      msg`[trash.otherNode] entry ${id} is in the trash of node '${entry.node}'. Send the request to that node`,
    );
  };

  table.on(trashList, async (params, call) => {
    const finished = trashEntries(store, settings.node).filter(({ unfinished }) => !unfinished);
    const rows = [];
    // The search for a free VMID asks every storage, so it is done only once for unencrypted guests.
    const spares = new Map<boolean, number | undefined>();
    const restoreVmid = async (entry: TrashEntry, vmid: number) => {
      if (!guestOwner(store, vmid)) return vmid;
      const key = isEncryptedEntry(entry);
      if (!spares.has(key)) spares.set(key, await spareVmid(services, entry).catch(() => undefined));
      return spares.get(key);
    };
    for (const entry of entriesFor(store, call, finished).reverse()) {
      const { id, kind, guest, user, expires, upid } = entry;
      const present = kind === 'guest' ? undefined : presentVmid(store, entry);
      const vmid = present ?? guest?.vmid;
      if (params.vmid !== undefined && vmid !== params.vmid) continue;
      const home = present === undefined ? undefined : guestOwner(store, present)?.node;
      rows.push({
        id,
        node: home !== undefined && isReachable(services, entry, home) ? home : entry.node,
        kind,
        vmid,
        type: guest?.type,
        name: guest?.name,
        uid: guest?.uid,
        ...withTexts({ text: describeEntry(entry) }),
        user,
        time: Math.floor(entry.timeMs / 1000),
        expires,
        size: sizeOf(entry),
        volumes: disksOf(entry).map(({ from }) => from),
        upid,
        'restore-vmid': kind === 'guest' && guest ? await restoreVmid(entry, guest.vmid) : undefined,
      });
    }
    return rows;
  });

  table.onTask(trashRestore, {
    async check({ id, vmid }, call) {
      const entry = requireEntry(id, call);
      const { kind, guest, links } = entry;
      await requireVolumes(services, entry);
      if (kind !== 'guest' || !guest) {
        const recipient = requireRecipient(services, entry);
        if (recipient !== undefined && entry.held)
          await requireHeldDisks(services, entry, recipient, { acceptsTrashed: true });
        if (vmid === undefined || vmid === recipient) return;
        throw new ParameterError({ vmid: msg`[trash.onlyGuests] only a removed guest can get another VMID` });
      }
      if (vmid === undefined) return;
      const isInPool = links?.pool !== undefined && call.can(`/pool/${links.pool}`, ['VM.Allocate']);
      if (!isInPool && vmid !== (await defaultVmid(services, entry, guest)))
        call.authorize(`/vms/${vmid}`, ['VM.Allocate']);
      const owner = guestOwner(store, vmid);
      if (owner)
        throw new ParameterError({
          vmid: msg`[guest.vmidTaken] ${guestLabel(owner.type)} ${vmid} already exists`,
        });
    },
    plan({ id }) {
      const entry = requireEntry(id);
      skipInDryRun(`restores entry ${id} of the trash`);
      const vmid =
        entry.kind === 'restore' || entry.kind === 'rollback' ? presentVmid(store, entry) : undefined;
      if (vmid === undefined) return;
      const kept = msg`[trash.presentStateKept] a running guest is restarted, and its present state goes to the trash`;
      const detail = joinTexts([kept, ...storageChanges(services, entry, vmid)], '; ');
      reportConsequences([{ ...guestConsequence(services, vmid, 'trash'), detail }]);
    },
    run({ id, vmid }, task) {
      const entry = requireEntry(id);
      if (entry.kind === 'guest' && entry.guest)
        return restoreRemovedGuest(services, entry, entry.guest, vmid, task);
      return entry.kind === 'disk' ? restoreDisk(services, entry, task) : restoreState(services, entry, task);
    },
  });

  // Repeating an interrupted deletion finishes it.
  const deletable = (id: string, call?: Call) => requireEntry(id, call, { isDeletion: true });
  table.onTask(trashDelete, {
    check: ({ id }, call) => void deletable(id, call),
    plan({ id }) {
      const entry = deletable(id);
      const kind = entry.kind === 'disk' ? 'volume' : 'guest';
      skipInDryRun(`deletes entry ${id} of the trash`);
      reportConsequences([
        { action: 'delete', kind, id, name: describeEntry(entry), size: sizeOf(entry) },
        ...dependentEntries(services, entry).map(dependentConsequence),
        ...heldConsequences(
          services,
          entry.volumes.map(({ volid }) => volid),
        ),
      ]);
    },
    async run({ id }, task) {
      const entry = deletable(id);
      if (!(await deleteEntry(services, id, task.user))) throw noEntry(id);
      task.log(msg`[trash.deleted] deleted from the trash: ${describeEntry(entry)}`);
    },
  });
}
