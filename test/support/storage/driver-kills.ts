/**
 * What a storage looks like after the process that changed it was killed: the list works, each volume has its data and can be
 * removed, and nothing stays behind. A process is killed with all programs that it has started, as the node does with those
 * of a dead worker.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import type { StorageDriver } from '../../../packages/server/src/storage/driver.ts';
import type { ConformanceSubject } from '../../../packages/server/src/storage/testing/driver-conformance.ts';

export interface DriverDefinition {
  readonly type: string;
  readonly properties: Readonly<Record<string, string>>;
  readonly secrets?: Readonly<Record<string, string>>;
  readonly runFolder: string;
}

export interface KilledSubject {
  /** The bundle of test/lab/inside/driver-process.ts. */
  readonly program: string;
  readonly definition: DriverDefinition;
  readonly subject: ConformanceSubject;
  /** Names of all that the backend has for guests, also what the driver does not show. */
  readonly everything?: () => Promise<string[]>;
}

const mib = 1024 ** 2;
/** The kills come at these shares of the time that the whole operation takes. */
const moments = [0.1, 0.35, 0.6, 0.85];

interface Operation {
  readonly method: keyof StorageDriver;
  /** Makes what the operation needs from a volume whose first byte is 7; gives its arguments. */
  readonly prepare: (subject: ConformanceSubject, volume: string) => Promise<unknown[]>;
  /** What the first byte of the volume may be afterwards; none: the volume may be gone. */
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

/** `make` gives an empty storage each time. */
export function killChecks(name: string, make: () => Promise<KilledSubject>): void {
  describe(`killed process, storage driver ${name} `, () => {
    it('leaves no half volume when it makes one', async () => {
      const killed = await make();
      const { driver } = killed.subject;
      const format = driver.capabilities.imageFormats[0] as 'raw';
      await atEachMoment(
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
      it(`leaves the data alone in ${method}`, async () => {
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
          await atEachMoment(killed, method, begin, async () => {
            const volumes = await driver.list();
            if (bytes.length > 0) expect(volumes.length).toBeGreaterThan(0);
            for (const { name: volume } of volumes)
              if (bytes.length > 0) expect(bytes).toContain(await subject.peek(volume, 0));
          });
        }
        await subject.cleanup();
      });
    }
  });
}

/** Runs an operation once to its end and then again for each moment; `check` looks at what is left. */
async function atEachMoment(
  { program, definition, subject, everything }: KilledSubject,
  method: keyof StorageDriver,
  prepare: () => Promise<unknown[]>,
  check: () => Promise<void>,
): Promise<void> {
  const { driver } = subject;
  await driver.activate();
  let whole = 0;
  for (const moment of [undefined, ...moments]) {
    const args = await prepare();
    const child = spawn(process.execPath, [program, JSON.stringify(definition)], {
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      detached: true,
    });
    await says(child, 'ready');
    child.send([method, args]);
    await says(child, 'begins');
    const begun = performance.now();
    if (moment === undefined) {
      expect(await says(child, 'done')).toBe('done');
      whole = performance.now() - begun;
    } else await sleep(whole * moment);
    const ended = new Promise((resolve) => child.on('exit', resolve));
    process.kill(-(child.pid ?? 0), 'SIGKILL');
    await ended;
    // LVM's commands go on, as they have to: until then the next look is too early.
    if (everything) await sleep(whole);
    await check();
    await clear(driver);
    expect(await everything?.()).toEqual(everything && []);
  }
}

/** Removes all volumes, clones before what they rest on. */
async function clear(driver: StorageDriver): Promise<void> {
  for (let left = await driver.list(); left.length > 0; left = await driver.list()) {
    const free = left.filter(({ name }) => !left.some(({ parent }) => parent === name));
    expect(free).not.toEqual([]);
    for (const { name } of free) await driver.remove(name);
  }
}

/** Waits for a message; one about a failure comes in its place. */
function says(child: ChildProcess, wanted: string): Promise<string> {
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
