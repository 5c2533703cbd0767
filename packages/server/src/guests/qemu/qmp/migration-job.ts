/**
 * The migration of a running QEMU: into a volume (saved-state/) or to another node (guests/migration/). See the QMP
 * reference, section "Migration".
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { nextEvent, type QmpClient } from './client.ts';

/** As query-migrate reports it; memory in bytes, times in ms. */
export interface Migration {
  readonly status?: string;
  readonly downtime?: number;
  readonly ram?: { readonly transferred: number; readonly remaining: number; readonly total: number };
  readonly 'error-desc'?: string;
}

/** Looks at the progress at least this often (ms): it comes with no event. */
const lookEvery = 250;
/** Bytes a second: QEMU's own limit is made for the networks of 2010. */
export const noLimit = 2 ** 40;
/** QEMU writes out what it holds before it stops: a slow storage takes its time (ms). */
const stopPatience = { timeout: 600_000 };

/**
 * Without KVM a guest must not run while its memory is copied: QEMU 7.2 misses some of what an emulated CPU writes
 * meanwhile, and the guest's kernel falls over the mixture when it is loaded (seen with 2 CPUs, not with a stopped guest).
 */
export async function stopEmulated(qmp: QmpClient, task: TaskContext): Promise<void> {
  const { enabled } = await qmp.execute<{ enabled: boolean }>('query-kvm');
  if (enabled) return;
  task.log(msg('qemu.pausedWithoutKvm')`the guest runs without KVM: it is paused while its memory is copied`);
  await qmp.execute('stop', {}, stopPatience);
}

/** Waits for a status of the migration. Rejects with QEMU's reason when it ends otherwise. */
export async function untilStatus(
  qmp: QmpClient,
  wanted: string,
  task: Pick<TaskContext, 'signal'>,
  look: (now: Migration) => Promise<void> = async () => {},
): Promise<Migration> {
  for (;;) {
    task.signal.throwIfAborted();
    const changed = nextEvent(qmp, 'MIGRATION', lookEvery, task.signal);
    const now = await qmp.execute<Migration>('query-migrate');
    if (now.status === wanted || isOver(now.status)) changed.cancel();
    if (now.status === wanted) return now;
    if (isOver(now.status)) throw new RyokanError('failed', reasonOf(now));
    await look(now);
    await changed.happened;
  }
}

const reasonOf = (now: Migration): AnyText =>
  now['error-desc'] ?? msg('qemu.migrationEnded')`QEMU reports the migration as ${String(now.status)}`;

const isOver = (status: string | undefined): boolean =>
  status === 'failed' || status === 'cancelled' || status === 'completed';

/** Ends a migration wherever it is. Safe to repeat. */
export async function endMigration(qmp: QmpClient): Promise<void> {
  for (let status = await statusOf(qmp); isUnderWay(status); status = await statusOf(qmp)) {
    const changed = nextEvent(qmp, 'MIGRATION', lookEvery);
    if (status !== 'cancelling') await qmp.execute('migrate_cancel');
    await changed.happened;
  }
}

/** What query-status says of a guest. */
export interface RunState {
  readonly status: string;
  readonly running: boolean;
}

/** How long QEMU may take to put a migration away that has ended (ms), and how often it is asked meanwhile. */
const putAwayPatience = 30_000;
const putAwayEvery = 10;

/** The state of the guest, when the migration has ended for QEMU's own threads too: before, it refuses to go on. */
export async function settledStatus(qmp: QmpClient): Promise<RunState> {
  for (const deadline = Date.now() + putAwayPatience; ; await sleep(putAwayEvery)) {
    const state = await qmp.execute<RunState>('query-status');
    if (state.status !== 'finish-migrate' || Date.now() > deadline) return state;
  }
}

export const statusOf = async (qmp: QmpClient): Promise<string | undefined> =>
  (await qmp.execute<Migration>('query-migrate')).status;

const isUnderWay = (status: string | undefined): boolean =>
  status !== undefined && status !== 'none' && !isOver(status);
