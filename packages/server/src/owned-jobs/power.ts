/** The task that runs a power job for the guests of all nodes. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { type Section, sectionValue } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { type BulkAction, shutdownAction, startAction } from '../guests/bulk-action.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { guestProperties, requireGuestOwner } from '../guests/core/guest-store.ts';
import { haGuests } from '../guests/core/ha-start.ts';
import { identityOf, isSameGuest } from '../guests/core/identity.ts';
import { guestsKeptRunning } from '../ha/kept-running.ts';
import type { SnapshotGuest } from '../snapshot-jobs/jobs.ts';
import type { TaskContext } from '../tasks/task.ts';
import { waitUntil } from '../util/wait-until.ts';
import { actionOf, selectedGuests } from './jobs.ts';

const workers = 8;
const defaultTimeoutSeconds = 180;
/** A shutdown after a longer backup would surprise the users who have continued to work. */
const maxLockWaitMs = 15 * 60_000;

/** Performs the bulk action, and returns the number of guests for which it has failed. */
export type Act = (vmids: readonly number[], action: BulkAction) => Promise<number>;

/** A start wakes a hibernated VM, so that lock does not count. */
const isBusy = (lock: string | undefined): boolean => lock !== undefined && lock !== 'suspended';

export async function runPowerJob(
  services: GuestServices,
  job: Section,
  task: TaskContext,
  act: Act,
): Promise<void> {
  const { store } = services;
  const guests = new Map(selectedGuests(store, job).map((guest) => [guest.vmid, guest]));
  if (guests.size === 0) return task.log(msg`[snapshot.noGuests] the job selects no guest`);
  task.concerns?.([...guests.keys()]);
  const endOfWaitMs = performance.now() + maxLockWaitMs;
  const prepare = async (vmid: number) => {
    const guest = guests.get(vmid);
    if (guest) await waitUntilUnlocked(store, guest, endOfWaitMs - performance.now(), task);
  };
  // Locked guests go last within their start order, so that they do not hold back the others.
  const rank = ({ file }: SnapshotGuest) => Number(isBusy(file.properties.lock));
  const vmids = [...guests.values()].sort((a, b) => rank(a) - rank(b)).map(({ vmid }) => vmid);
  const failures = await act(vmids, { ...bulkActionOf(services, job), prepare });
  if (failures > 0)
    throw new RyokanError(
      'failed',
      msg`[power.runFailed] the job failed for ${failures} of ${vmids.length} guests. See the task log`,
    );
}

function bulkActionOf(services: GuestServices, job: Section): BulkAction {
  if (actionOf(job) === 'start') return startAction(undefined, workers);
  const forceStop = sectionValue(job, 'force-stop') === '1';
  const timeout = Number(sectionValue(job, 'timeout')) || defaultTimeoutSeconds;
  const action = shutdownAction({ timeout, forceStop }, workers, (vmid) =>
    guestsKeptRunning(services).has(vmid),
  );
  return {
    ...action,
    appliesTo(isRunning, vmid) {
      if (isRunning && !forceStop && haGuests(services.store).has(vmid))
        throw new RyokanError('state', needsForceStop);
      return action.appliesTo(isRunning, vmid);
    },
  };
}

const needsForceStop = msg`[power.needsForceStop] HA powers off a guest that does not shut down in time, so the job shuts down HA guests only with the option 'force-stop'`;

/** Returns what a user who saves the job should know about its next run. */
export function powerJobProblems(store: ConfigStore, job: Section): Text[] {
  if (actionOf(job) === 'start' || sectionValue(job, 'force-stop') === '1') return [];
  const underHa = haGuests(store);
  return selectedGuests(store, job).some(({ vmid }) => underHa.has(vmid)) ? [needsForceStop] : [];
}

/** Throws if the guest is still locked after `timeoutMs`, or if another guest has taken its VMID during the run. */
async function waitUntilUnlocked(
  store: ConfigStore,
  { vmid, file }: SnapshotGuest,
  timeoutMs: number,
  task: TaskContext,
): Promise<void> {
  const currentLock = () => {
    const { type, node } = requireGuestOwner(store, vmid);
    const properties = guestProperties(store, type, node, vmid);
    if (isSameGuest(identityOf(properties), identityOf(file.properties))) return properties.lock;
    throw new RyokanError('state', msg`[power.guestReplaced] another guest has taken its VMID`);
  };
  if (!isBusy(currentLock())) return;
  task.log(msg`[snapshot.waits] guest ${vmid}: waiting for another task to end`);
  const options = { intervalMs: 1000, timeoutMs: Math.max(0, timeoutMs), signal: task.signal };
  if (!(await waitUntil(() => !isBusy(currentLock()), options)))
    throw new RyokanError('locked', msg`[snapshot.stillBusy] it is still locked or busy with another task`);
}
