/** Defines snapshot and suspend-to-disk operations on a guest and injects a fault at each of their steps. */
import { expect } from 'vitest';
import type { TaskEnd } from '../node/api-session.ts';
import type { FaultAction, FaultPlan, Faults } from '../node/faults.ts';
import type { SnapshotGuest } from './snapshot-guest.ts';

export interface Operation {
  /**
   * Puts the guest into the operation's starting state, regardless of what the previous operation left
   * behind.
   */
  readonly before: (guest: SnapshotGuest, word: string) => Promise<unknown>;
  readonly act: (guest: SnapshotGuest) => Promise<TaskEnd>;
  /** Returns whether the operation has taken effect. */
  readonly isDone: (guest: SnapshotGuest) => Promise<boolean>;
  /**
   * The marker word that the snapshot contains. After the operation, the guest may hold this word instead of
   * the most recently stored word.
   */
  readonly snapshotWord?: string;
}

/**
 * Snapshot names. The tests create and delete `temporarySnapshot`, and roll back to `rollbackSnapshot`. The
 * marker word saved in `rollbackSnapshot` is the snapshot's own name.
 */
const temporarySnapshot = 'made';
const rollbackSnapshot = 'kept';

async function find(guest: SnapshotGuest, name: string) {
  return (await guest.snapshots()).find((row) => row.name === name);
}

async function deleteSnapshotIfExists(guest: SnapshotGuest, name: string): Promise<void> {
  if (await find(guest, name)) await guest.run('DELETE', `/snapshot/${name}`);
}

async function prepareForSnapshot(guest: SnapshotGuest, word: string): Promise<void> {
  await deleteSnapshotIfExists(guest, temporarySnapshot);
  await guest.remember(word);
}

const hasTemporarySnapshot = async (guest: SnapshotGuest) =>
  (await find(guest, temporarySnapshot)) !== undefined;
const isRunning = async (guest: SnapshotGuest) => (await guest.status()) === 'running';

/**
 * Gets the guest running again. A suspended guest is resumed. A guest that stopped during a rollback has lost
 * its memory, so the rollback is repeated.
 */
async function ensureRunning(guest: SnapshotGuest): Promise<void> {
  if (await isRunning(guest)) return;
  if ((await guest.config()).vmstate !== undefined) {
    await guest.run('POST', '/status/start');
    return;
  }
  await guest.run('POST', `/snapshot/${rollbackSnapshot}/rollback`);
  expect(await guest.recall()).toBe(`${rollbackSnapshot} ${rollbackSnapshot} ${rollbackSnapshot}`);
}

export const operations = {
  'a snapshot with memory': {
    before: prepareForSnapshot,
    act: (guest) => guest.attempt('POST', '/snapshot', { snapname: temporarySnapshot, vmstate: 1 }),
    isDone: hasTemporarySnapshot,
  },
  'a snapshot of the disks': {
    before: prepareForSnapshot,
    act: (guest) => guest.attempt('POST', '/snapshot', { snapname: temporarySnapshot }),
    isDone: hasTemporarySnapshot,
  },
  'the removal of a snapshot': {
    async before(guest, word) {
      if ((await find(guest, temporarySnapshot))?.snapstate !== undefined)
        await deleteSnapshotIfExists(guest, temporarySnapshot);
      if (!(await hasTemporarySnapshot(guest)))
        await guest.run('POST', '/snapshot', { snapname: temporarySnapshot, vmstate: 1 });
      await guest.remember(word);
    },
    act: (guest) => guest.attempt('DELETE', `/snapshot/${temporarySnapshot}`),
    isDone: async (guest) => !(await hasTemporarySnapshot(guest)),
  },
  'a rollback to a snapshot with memory': {
    async before(guest, word) {
      await deleteSnapshotIfExists(guest, temporarySnapshot);
      if (!(await find(guest, rollbackSnapshot))) {
        await guest.remember(rollbackSnapshot);
        await guest.run('POST', '/snapshot', { snapname: rollbackSnapshot, vmstate: 1 });
      }
      await ensureRunning(guest);
      await guest.remember(word);
    },
    act: (guest) => guest.attempt('POST', `/snapshot/${rollbackSnapshot}/rollback`),
    isDone: async (guest) => (await isRunning(guest)) && (await guest.recall()).startsWith(rollbackSnapshot),
    snapshotWord: rollbackSnapshot,
  },
  'suspending to disk': {
    async before(guest, word) {
      await ensureRunning(guest);
      await guest.remember(word);
    },
    act: (guest) => guest.attempt('POST', '/status/suspend', { todisk: 1 }),
    isDone: async (guest) => (await guest.config()).vmstate !== undefined,
  },
  waking: {
    async before(guest, word) {
      if (!(await isRunning(guest))) return;
      await guest.remember(word);
      await guest.run('POST', '/status/suspend', { todisk: 1 });
    },
    act: (guest) => guest.attempt('POST', '/status/start'),
    isDone: isRunning,
  },
} as const satisfies Readonly<Record<string, Operation>>;

export type OperationName = keyof typeof operations;

/**
 * Injects a fault at one step of an operation and then checks all invariants. Returns the task log and, in
 * `broken`, the name of the step. `broken` is undefined if the operation has no such step and ran to
 * completion.
 */
export async function injectFaultAtStep(
  guest: SnapshotGuest,
  faults: Faults,
  name: OperationName,
  step: FaultPlan['step'],
  action: FaultAction,
): Promise<{ readonly broken: string | undefined; readonly log: readonly string[] }> {
  const operation: Operation = operations[name];
  await operation.before(guest, `${step}-${action}`.replaceAll(/\W/g, '-'));
  await faults.arm(step, action);
  const { exitstatus, log } = await operation.act(guest);
  const broken = await faults.disarm();
  const after = `after ${name}, step ${step} (${broken}): ${action}, '${exitstatus}'\n${log.join('\n')}`;
  if (process.env.RYOKAN_TEST_VERBOSE) console.log(new Date().toISOString(), after);
  // If a warning tells the user to remove a volume manually, remove that volume.
  const [, orphanedVolume] = /failed to remove the saved memory '(.*)', which/.exec(log.join('\n')) ?? [];
  if (orphanedVolume !== undefined) await guest.removeVolume(orphanedVolume);
  const failed = log.filter((line) => line.startsWith('failed to revert'));
  expect(failed, after).toEqual([]);
  await guest.assertConsistent(after);
  if (await isRunning(guest)) {
    const words = [guest.word, ...(operation.snapshotWord === undefined ? [] : [operation.snapshotWord])];
    const allowed = words.map((word) => `${word} ${word} ${word}`);
    expect(allowed, after).toContain(await guest.recall());
  }
  if (broken === undefined) expect(exitstatus).toBe('OK');
  // A successful task must have taken effect. A stopped or failed task may or may not have.
  if (/^(?:OK|WARNINGS)/.test(exitstatus)) expect(await operation.isDone(guest), after).toBe(true);
  return { broken, log };
}

/** Repeats the operation, injecting a fault at each step in turn, until no steps remain. */
export async function injectFaultAtEachStep(
  guest: SnapshotGuest,
  faults: Faults,
  name: OperationName,
  action: FaultAction,
): Promise<void> {
  for (
    let step = 1;
    (await injectFaultAtStep(guest, faults, name, step, action)).broken !== undefined;
    step++
  );
}
