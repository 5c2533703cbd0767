/** Stores what is known about each guest's updates, so that every node can show it without asking the guest. */
import { type AnyText, msg, type TextsByProperty, withTexts } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import type { RunningServices } from './observation.ts';
import type { PendingPackages } from './packages/report.ts';

interface WithProblem {
  readonly problem?: string | undefined;
  readonly texts?: TextsByProperty | undefined;
}

/** The result of a check: either `found` or `problem`. */
export interface Checked<Found> extends WithProblem {
  /** Seconds since the epoch. */
  readonly time: number;
  /** When an update listed the packages again, without refreshing the lists. */
  readonly listed?: number;
  readonly found?: Found;
}

export interface LastUpdate extends WithProblem {
  readonly time: number;
  readonly upid: string;
  /** Stays `running` if the task dies. */
  readonly result: 'running' | 'ok' | 'failed';
  /** The snapshot from before the update of a system. A guest that is still broken gets no new one. */
  readonly snapshot?: string | undefined;
  /** What ran before that snapshot. */
  readonly services?: RunningServices | undefined;
  /** The package manager has not finished, so the guest is in no good state even if its services work. */
  readonly isIncomplete?: true;
}

export interface UpdateState {
  /** Tells the guest from a later one with its VMID. */
  readonly uid?: string | undefined;
  readonly packages?: Checked<PendingPackages> | undefined;
  /** The references for which the registry has a newer image. */
  readonly images?: Checked<string[]> | undefined;
  readonly last?: LastUpdate | undefined;
}

const documents = catalog.guestUpdates.as<UpdateState>();

export const interrupted = msg`[patch.interrupted] the update was interrupted, and the package manager may still be running in the guest`;

export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

export const failedCheck = (problem: AnyText): Checked<never> => ({
  time: nowSeconds(),
  ...withTexts({ problem }),
});

export const stateOfGuest = (state: UpdateState | undefined, uid: string | undefined): UpdateState =>
  state && state.uid === uid ? state : {};

export const readState = (store: ConfigStore, vmid: number): UpdateState =>
  stateOfGuest(documents.read(store, vmid), currentIdentity(store, vmid)?.uid);

/** Returns the stored states by VMID. Pass each through `stateOfGuest`. */
export const readStates = (store: ConfigStore): Map<number, UpdateState | undefined> =>
  new Map(
    catalog.guestUpdates
      .list(store)
      .map(({ path, text }) => [
        Number(catalog.guestUpdates.match(path)?.vmid),
        documents.inspect(text).value,
      ]),
  );

/** Sets the fields of `change`. */
export async function saveState(store: ConfigStore, vmid: number, change: UpdateState): Promise<void> {
  const edit = (stored: UpdateState | undefined) => {
    const identity = currentIdentity(store, vmid);
    return identity ? { ...stateOfGuest(stored, identity.uid), ...change, uid: identity.uid } : null;
  };
  await documents.update(store, [vmid], edit, { author: 'updates' });
}

/** Call this before a rollback or a restore replaces the guest's disks. Only the times of the checks remain. */
export async function forgetUpdates(store: ConfigStore, vmid: number): Promise<void> {
  if (!store.get(documents.path(vmid))) return;
  const problem = msg`[patch.disksReplaced] the guest was rolled back or restored after the last check. Check again`;
  const outdated = (checked: Checked<unknown> | undefined) =>
    checked && { ...failedCheck(problem), time: checked.time };
  const { packages, images } = readState(store, vmid);
  await saveState(store, vmid, { packages: outdated(packages), images: outdated(images), last: undefined });
}

/** Call this before a guest's images change. That also settles an image update that has failed and gone back. */
export async function forgetImageCheck(store: ConfigStore, vmid: number): Promise<void> {
  const { images, last } = readState(store, vmid);
  const isSettled = last?.result === 'failed' && last.snapshot === undefined;
  if (images || isSettled)
    await saveState(store, vmid, { images: undefined, last: isSettled ? undefined : last });
}

/** Returns the last update if it has changed a system without ending well, and has not been rolled back or accepted. */
export const unresolvedUpdate = ({ last }: UpdateState): LastUpdate | undefined =>
  last?.snapshot !== undefined && last.result !== 'ok' ? last : undefined;
