/**
 * Crash tests for storage drivers. Each test kills a process while it modifies a storage. Afterward, listing
 * must work, every volume must have its data and be removable, and nothing may leak unreported. The whole
 * process group is killed, just as the node kills the children of a dead worker.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import type { StorageDriver } from '../../../packages/server/src/storage/core/driver.ts';
import type { ConformanceSubject } from '../../../packages/server/src/storage/testing/driver-conformance.ts';

export interface DriverDefinition {
  readonly type: string;
  readonly properties: Readonly<Record<string, string>>;
  readonly secrets?: Readonly<Record<string, string>>;
  readonly runFolder: string;
}

export interface KilledSubject {
  /** Path of the bundled test/lab/inside/driver-process.ts. */
  readonly program: string;
  readonly definition: DriverDefinition;
  readonly subject: ConformanceSubject;
  /** Lists all guest objects in the backend, including those that the driver hides. */
  readonly listBackendObjects?: () => Promise<string[]>;
}

const mib = 1024 ** 2;
/** Points at which the process is killed, as fractions of the operation's full duration. */
const killPoints = [0.1, 0.35, 0.6, 0.85];

interface Operation {
  readonly method: keyof StorageDriver;
  /**
   * Sets up the preconditions of the operation on a volume whose first byte is 7. Returns the operation's
   * arguments.
   */
  readonly prepare: (subject: ConformanceSubject, volume: string) => Promise<unknown[]>;
  /**
   * Acceptable values of the volume's first byte after the kill. An empty list means that the volume may be
   * gone.
   */
  readonly bytes: readonly number[];
  readonly needs?: 'snapshot' | 'linkedClone';
}

const snapshotted = async ({ driver, poke }: ConformanceSubject, volume: string) => {
  await driver.snapshotCreate(volume, 'one');
  await poke(volume, 0, 8);
  return [volume, 'one'];
};

const operations: readonly Operation[] = [
  { method: 'resize', prepare: async (_, volume) => [volume, 8 * mib], bytes: [7] },
  { method: 'rename', prepare: async (_, volume) => [volume, 200], bytes: [7] },
  { method: 'remove', prepare: async (_, volume) => [volume], bytes: [] },
  { method: 'snapshotCreate', prepare: async (_, volume) => [volume, 'one'], bytes: [7], needs: 'snapshot' },
  { method: 'snapshotDelete', prepare: snapshotted, bytes: [8], needs: 'snapshot' },
  { method: 'snapshotRollback', prepare: snapshotted, bytes: [7, 8], needs: 'snapshot' },
  { method: 'makeBase', prepare: async (_, volume) => [volume], bytes: [7], needs: 'linkedClone' },
  {
    method: 'linkedClone',
    prepare: async ({ driver }, volume) => [await driver.makeBase(volume), 101],
    bytes: [7],
    needs: 'linkedClone',
  },
];

/** Registers the crash tests for a driver. `make` must return an empty storage on each call. */
export function killChecks(name: string, make: () => Promise<KilledSubject>): void {
  describe(`storage driver ${name} after a process kill`, () => {
    it('leaves no partial volume when killed during allocate', async () => {
      const killed = await make();
      const { driver } = killed.subject;
      const format = driver.capabilities.imageFormats[0] as 'raw';
      await runAtEachKillPoint(
        killed,
        'allocate',
        async () => [{ vmid: 100, format, size: 4 * mib }],
        async () => {
          for (const { size } of await driver.list()) expect(size).toBe(4 * mib);
        },
      );
      await killed.subject.cleanup();
    });

    for (const { method, prepare, bytes, needs } of operations) {
      it(`preserves volume data when killed during ${method}`, async () => {
        const killed = await make();
        const { subject } = killed;
        const { driver } = subject;
        const { imageFormats, ...capabilities } = driver.capabilities;
        const format = (needs ? capabilities[needs] : imageFormats)[0];
        if (format) {
          const begin = async () => {
            const volume = await driver.allocate({ vmid: 100, format, size: 4 * mib });
            await subject.poke(volume, 0, 7);
            return prepare(subject, volume);
          };
          await runAtEachKillPoint(killed, method, begin, async () => {
            const volumes = await driver.list();
            if (bytes.length > 0) expect(volumes.length).toBeGreaterThan(0);
            for (const { name: volume, parent } of volumes) {
              // `rbd clone` creates the image before it links it to the base. No guest ever gets such a volume.
              const isUnlinkedClone = name === 'rbd' && volume.startsWith('vm-101-') && parent === undefined;
              if (bytes.length > 0 && !isUnlinkedClone)
                expect(bytes).toContain(await subject.peek(volume, 0));
            }
          });
        }
        await subject.cleanup();
      });
    }
  });
}

/**
 * Runs an operation to completion once to measure its duration, and then once more for each kill point.
 * `check` verifies the storage after each run.
 */
async function runAtEachKillPoint(
  { program, definition, subject, listBackendObjects: everything }: KilledSubject,
  method: keyof StorageDriver,
  prepare: () => Promise<unknown[]>,
  check: () => Promise<void>,
): Promise<void> {
  const { driver } = subject;
  await driver.activate();
  let fullDurationMs = 0;
  for (const killPoint of [undefined, ...killPoints]) {
    const args = await prepare();
    const child = spawn(process.execPath, [program, JSON.stringify(definition)], {
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      detached: true,
    });
    await waitForMessage(child, 'ready');
    child.send([method, args]);
    await waitForMessage(child, 'begins');
    const startedAt = performance.now();
    if (killPoint === undefined) {
      expect(await waitForMessage(child, 'done')).toBe('done');
      fullDurationMs = performance.now() - startedAt;
    } else await sleep(fullDurationMs * killPoint);
    const ended = new Promise((resolve) => child.on('exit', resolve));
    process.kill(-(child.pid ?? 0), 'SIGKILL');
    await ended;
    // LVM commands intentionally outlive the killed process, so wait for them to finish before checking.
    if (everything) await sleep(fullDurationMs);
    await check();
    await clear(driver);
    expect(await everything?.()).toEqual(everything && []);
  }
}

/** Removes all volumes, linked clones before their base images, and then the leftovers that the driver reports. */
async function clear(driver: StorageDriver): Promise<void> {
  for (let left = await driver.list(); left.length > 0; left = await driver.list()) {
    const free = left.filter(({ name }) => !left.some(({ parent }) => parent === name));
    expect(free).not.toEqual([]);
    for (const { name } of free) await driver.remove(name);
  }
  for (const { name } of (await driver.leftovers?.()) ?? []) await driver.removeLeftover?.(name);
}

/** Waits for the IPC message `wanted`. Resolves with a failure message instead if one arrives first. */
function waitForMessage(child: ChildProcess, wanted: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const onMessage = (text: unknown) => {
      if (text !== wanted && !String(text).startsWith('failed')) return;
      child.off('message', onMessage);
      resolve(String(text));
    };
    child.on('message', onMessage);
    child.once('exit', () => reject(new Error(`the process has ended before it was ${wanted}`)));
  });
}
