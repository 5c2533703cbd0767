/** Keeps the originals paused that a second site has taken over while they were running here. */
import { messageOf } from '@ryokan/api/errors.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { mustStayPaused } from '../guests/core/config/standby-mark.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestOwner } from '../guests/core/guest-store.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { every } from '../host/every.ts';

/** A backup or a snapshot that was under way resumes its guest when it ends. */
const checkIntervalMs = 3000;

/** Does not wait for a guest's lock, which a backup can hold for hours. Returns the function that stops it. */
export function pauseTakenOverGuests(services: GuestServices): () => Promise<void> {
  const { store, settings, paths, locks, log } = services;
  const pause = async (vmid: number, signal: AbortSignal) => {
    const { type, node } = guestOwner(store, vmid) ?? {};
    if (type === undefined || node !== settings.node || !mustStayPaused(store, vmid)) return;
    const { lifecycle } = guestDrivers[type];
    // A guest must run to shut down, and a frozen container cannot exit.
    const isStopping = /:\w*(?:shutdown|stop|destroy)\w*:/.test(locks.holder(`${type}-${vmid}`) ?? '');
    if (isStopping || !lifecycle.isRunning(paths, vmid)) return;
    if (await lifecycle.pause(services, vmid, signal))
      log.warn({ vmid }, 'paused a guest that another site has taken over');
  };
  const round = async (signal: AbortSignal) => {
    const vmids = catalog.standbyMark
      .list(store)
      .map(({ path }) => Number(catalog.standbyMark.match(path)?.vmid));
    const results = await Promise.allSettled(vmids.map((vmid) => pause(vmid, signal)));
    const failures = results.flatMap((result) =>
      result.status === 'rejected' ? messageOf(result.reason) : [],
    );
    if (failures.length > 0) throw new Error(failures.join('; '));
  };
  const rounds = every('the pause of originals', checkIntervalMs, round, { immediately: true, log });
  const unwatch = store.watch(catalog.standbyMark.prefix, rounds.trigger);
  return () => {
    unwatch();
    return rounds.stop();
  };
}
