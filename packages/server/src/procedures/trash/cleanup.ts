/** Deletes the entries of the trash that have expired, and the oldest ones while a storage is short of space. */

import { messageOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { settleEntry } from '../../guests/core/trash/rename.ts';
import { every } from '../../host/every.ts';
import type { Services } from '../../node/services.ts';
import { ownerOf } from '../../storage/images/volume-ids.ts';
import { describeEntry, disksOf, type TrashEntry, trashEntries } from '../../storage/trash/entries.ts';
import { isDiscarded } from '../../storage/trash/held.ts';
import { deleteEntry, isHeldHere, storageOf } from '../../storage/trash/trash.ts';
import type { Resumable } from '../../tasks/resume.ts';

const expiryIntervalMs = 60_000;
const spaceIntervalMs = 1000;
/** The status of a storage without a path comes from a program, which costs more. */
const slowRounds = 5;

/** Returns a function that stops the timers. */
export function startTrashCleanup(services: Services): () => Promise<void> {
  const { log, storage, store, settings } = services;
  const busy = new Set<string>();
  let round = 0;
  const checkSpace = () => {
    const isSlowRound = round++ % slowRounds === 0;
    const ids = new Set(trashEntries(store, settings.node).flatMap(disksOf).map(storageOf));
    for (const { storage: id, properties } of ids.size === 0 ? [] : storage.configs()) {
      if (!ids.has(id) || busy.has(id) || (properties.path === undefined && !isSlowRound)) continue;
      // A storage that hangs must not delay the others. The health checks report one that is unavailable.
      busy.add(id);
      void storage
        .makeRoom(id)
        .catch(() => {})
        .finally(() => busy.delete(id));
    }
  };
  const timers = [
    every('the space check of the trash', spaceIntervalMs, checkSpace, { log }),
    every('the expiry of the trash', expiryIntervalMs, () => expireEntries(services), {
      log,
      immediately: true,
    }),
  ];
  return async () => void (await Promise.all(timers.map(({ stop }) => stop())));
}

/** Settles the entries whose task has ended and whose undo has failed, for example because the storage was offline. */
export function unfinishedTrashEntries(services: Services): Resumable {
  const { store, settings, tasks } = services;
  const isActive = (upid: string) =>
    tasks.list({ source: 'active', limit: 10_000 }).rows.some((task) => task.upid === upid);
  const pending = () =>
    trashEntries(store, settings.node).flatMap((entry) =>
      entry.unfinished?.node === settings.node && !isDiscarded(entry)
        ? { id: entry.id, isBusy: isActive(entry.unfinished.upid) }
        : [],
    );
  return {
    name: 'the repair of the trash',
    immediately: true,
    backoff: { firstMs: 15_000, maxMs: 60_000 },
    pending,
    async resume({ id }) {
      // Another task may have taken the entry while an earlier one was settled.
      if (pending().some((entry) => entry.id === id && !entry.isBusy)) await settleEntry(services, id);
    },
  };
}

export async function expireEntries(services: Services): Promise<void> {
  const { store, settings } = services;
  for (const entry of trashEntries(store, settings.node).filter((other) => !isDiscarded(other))) {
    try {
      const hasExpired = entry.node === settings.node && (entry.expires ?? Infinity) * 1000 <= Date.now();
      if (hasExpired && (await deleteEntry(services, entry.id, 'trash')))
        services.clusterLog.add(
          'root@pam',
          String(msg`[trash.expired] expired in the trash: ${describeEntry(entry)}`),
          'info',
        );
    } catch (error) {
      warnNotCleanedUp(services, entry, error);
    }
  }
  await deleteDiscarded(services);
}

/** Deletes this node's part of the discarded entries, by default of all guests. The next cleanup retries a failure. */
export async function deleteDiscarded(services: Services, vmid?: number): Promise<void> {
  const { store, settings } = services;
  for (const entry of trashEntries(store, settings.node).filter(isDiscarded)) {
    const { node, volumes, held = [] } = entry;
    const here = held.filter((disk) => isHeldHere(services, entry, disk));
    const hasPart = here.length > 0 || (node === settings.node && (volumes.length > 0 || held.length === 0));
    if (vmid === undefined ? hasPart : here.some(({ volid }) => ownerOf(volid) === vmid))
      await deleteEntry(services, entry.id, 'trash').catch((error: unknown) =>
        warnNotCleanedUp(services, entry, error),
      );
  }
}

const warnNotCleanedUp = ({ log }: Services, { id }: TrashEntry, error: unknown): void =>
  log.warn({ entry: id, problem: messageOf(error) }, 'an entry of the trash could not be cleaned up');
