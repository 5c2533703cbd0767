/** The task that runs a snapshot job for the guests of this node. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { type Section, sectionValue, withValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { changeJob, nextRun, requireJob } from '../tasks/jobs/jobs.ts';
import type { TaskContext } from '../tasks/task.ts';
import { randomId } from '../util/random-id.ts';
import { waitUntil } from '../util/wait-until.ts';
import { GuestRun } from './guest-run.ts';
import { guestsOfJob, snapshotJobSection } from './jobs.ts';

const minWaitMs = 60_000;
const maxWaitMs = 12 * 3600_000;

export interface RunRequest {
  readonly id: string;
  /** Restricts the run to this guest. */
  readonly vmid?: number | undefined;
  /** Runs the job for a guest that has moved to another node during this run. */
  follow(node: string, vmid: number): Promise<unknown>;
}

/** Busy guests go last. The run waits for them until the next one is due, and fails if any guest got no snapshot. */
export async function runSnapshotJob(
  services: GuestServices,
  request: RunRequest,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  const job = await requireJobWithUid(store, request.id);
  const guests = guestsOfJob(store, job).filter(({ vmid, node }) =>
    request.vmid === undefined ? node === settings.node : vmid === request.vmid,
  );
  if (guests.length === 0) return task.warn(msg`[snapshot.noGuests] the job selects no guest`);
  task.concerns?.(guests.map(({ vmid }) => vmid));
  const pending = new Set(guests.map((guest) => new GuestRun(services, job, guest, task)));
  const waiting = new Set<GuestRun>();
  let failures = 0;
  const fail = ({ guest: { vmid }, hasSnapshot }: GuestRun, reason: AnyText) => {
    if (hasSnapshot)
      return task.warn(
        msg`[snapshot.pruneDeferred] guest ${vmid} keeps its old snapshots until the next run: ${reason}`,
      );
    failures++;
    task.recordResult?.('snapshot', vmid, 'failed');
    task.warn(msg`[snapshot.skipped] guest ${vmid} got no snapshot: ${reason}`);
  };
  const advance = async (run: GuestRun) => {
    const { vmid } = run.guest;
    const state = await run.advance();
    if (typeof state === 'object') await request.follow(state.node, vmid);
    if (state !== 'busy') pending.delete(run);
    else if (!waiting.has(run)) {
      waiting.add(run);
      task.log(msg`[snapshot.waits] guest ${vmid}: waiting for another task to end`);
    }
  };
  const round = async () => {
    for (const run of pending) {
      task.progress(1 - pending.size / guests.length);
      await advance(run).catch((error: unknown) => {
        task.signal.throwIfAborted();
        pending.delete(run);
        fail(run, textOf(error));
      });
    }
    return pending.size === 0;
  };
  const untilNextMs = (nextRun(job, Date.now()) ?? Infinity) - Date.now();
  const timeoutMs = Math.min(maxWaitMs, Math.max(minWaitMs, untilNextMs));
  await waitUntil(round, { intervalMs: 200, maxIntervalMs: 2000, timeoutMs, signal: task.signal });
  for (const run of pending)
    fail(run, msg`[snapshot.stillBusy] it is still locked or busy with another task`);
  if (failures > 0)
    throw new RyokanError(
      'failed',
      msg`[snapshot.runFailed] ${failures} of ${guests.length} guests got no snapshot. See the task log`,
    );
}

/** A job that was written to `jobs.cfg` with an editor gets its uid in its first run. */
async function requireJobWithUid(store: ConfigStore, id: string): Promise<Section> {
  const withUid = (job: Section) => withValues(job, { uid: [sectionValue(job, 'uid') || randomId()] });
  if (!sectionValue(requireJob(store, snapshotJobSection, id), 'uid'))
    await changeJob(store, snapshotJobSection, id, withUid, 'schedule');
  return requireJob(store, snapshotJobSection, id);
}
