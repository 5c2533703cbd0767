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
   * The word saved in the snapshot. After the operation, the guest may hold this word instead of the most
   * recent one.
   */
  readonly also?: string;
}

/**
 * Snapshot names. The tests create and delete the first snapshot and roll back to the second, which also
 * stores its own name as the word.
 */
const made = 'made';
const kept = 'kept';

async function find(guest: SnapshotGuest, name: string) {
  return (await guest.snapshots()).find((row) => row.name === name);
}

async function without(guest: SnapshotGuest, name: string): Promise<void> {
  if (await find(guest, name)) await guest.run('DELETE', `/snapshot/${name}`);
}

async function withoutMade(guest: SnapshotGuest, word: string): Promise<void> {
  await without(guest, made);
  await guest.remember(word);
}

const isMade = async (guest: SnapshotGuest) => (await find(guest, made)) !== undefined;
const runs = async (guest: SnapshotGuest) => (await guest.status()) === 'running';

/**
 * Gets the guest running again. A suspended guest is resumed. A guest that stopped during a rollback has lost
 * its memory, so the rollback is repeated.
 */
async function comeBack(guest: SnapshotGuest): Promise<void> {
  if (await runs(guest)) return;
  if ((await guest.config()).vmstate !== undefined) {
    await guest.run('POST', '/status/start');
    return;
  }
  await guest.run('POST', `/snapshot/${kept}/rollback`);
  expect(await guest.recall()).toBe(`${kept} ${kept} ${kept}`);
}

export const operations = {
  'a snapshot with memory': {
    before: withoutMade,
    act: (guest) => guest.attempt('POST', '/snapshot', { snapname: made, vmstate: 1 }),
    isDone: isMade,
  },
  'a snapshot of the disks': {
    before: withoutMade,
    act: (guest) => guest.attempt('POST', '/snapshot', { snapname: made }),
    isDone: isMade,
  },
  'the removal of a snapshot': {
    async before(guest, word) {
      if ((await find(guest, made))?.snapstate !== undefined) await without(guest, made);
      if (!(await isMade(guest))) await guest.run('POST', '/snapshot', { snapname: made, vmstate: 1 });
      await guest.remember(word);
    },
    act: (guest) => guest.attempt('DELETE', `/snapshot/${made}`),
    isDone: async (guest) => !(await isMade(guest)),
  },
  'a rollback to a snapshot with memory': {
    async before(guest, word) {
      await without(guest, made);
      if (!(await find(guest, kept))) {
        await guest.remember(kept);
        await guest.run('POST', '/snapshot', { snapname: kept, vmstate: 1 });
      }
      await comeBack(guest);
      await guest.remember(word);
    },
    act: (guest) => guest.attempt('POST', `/snapshot/${kept}/rollback`),
    isDone: async (guest) => (await runs(guest)) && (await guest.recall()).startsWith(kept),
    also: kept,
  },
  'suspending to disk': {
    async before(guest, word) {
      await comeBack(guest);
      await guest.remember(word);
    },
    act: (guest) => guest.attempt('POST', '/status/suspend', { todisk: 1 }),
    isDone: async (guest) => (await guest.config()).vmstate !== undefined,
  },
  waking: {
    async before(guest, word) {
      if (!(await runs(guest))) return;
      await guest.remember(word);
      await guest.run('POST', '/status/suspend', { todisk: 1 });
    },
    act: (guest) => guest.attempt('POST', '/status/start'),
    isDone: runs,
  },
} as const satisfies Readonly<Record<string, Operation>>;

export type OperationName = keyof typeof operations;

/**
 * Injects a fault at one step of an operation and then checks all invariants. Returns the task log and, in
 * `broken`, the name of the step. `broken` is undefined if the operation has no such step and ran to
 * completion.
 */
export async function breakAt(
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
  // Remove any volume that a warning tells the user to remove manually.
  const [, useless] = /failed to remove the saved memory '(.*)', which/.exec(log.join('\n')) ?? [];
  if (useless !== undefined) await guest.removeVolume(useless);
  const failed = log.filter((line) => line.startsWith('failed to revert'));
  expect(failed, after).toEqual([]);
  await guest.demandSound(after);
  if (await runs(guest)) {
    const words = [guest.word, ...(operation.also === undefined ? [] : [operation.also])];
    const allowed = words.map((word) => `${word} ${word} ${word}`);
    expect(allowed, after).toContain(await guest.recall());
  }
  if (broken === undefined) expect(exitstatus).toBe('OK');
  // A successful task must have taken effect. A stopped or failed task may or may not have.
  if (/^(?:OK|WARNINGS)/.test(exitstatus)) expect(await operation.isDone(guest), after).toBe(true);
  return { broken, log };
}

/** Repeats the operation, injecting a fault at each step in turn, until no steps remain. */
export async function walk(
  guest: SnapshotGuest,
  faults: Faults,
  name: OperationName,
  action: FaultAction,
): Promise<void> {
  for (let step = 1; (await breakAt(guest, faults, name, step, action)).broken !== undefined; step++);
}
