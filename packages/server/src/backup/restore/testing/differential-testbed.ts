/** Runs backups and differential restores of guest 100 on a real storage, and interrupts them. */
import { createHash } from 'node:crypto';
import type { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { type GuestType, readGuest, updateGuestConfigFile } from '../../../guests/core/guest-store.ts';
import { abandonSnapshot } from '../../../guests/core/snapshots/snapshot.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import { withLockedGuest } from '../../../guests/guest.ts';
import { testTask } from '../../../node/testing/services.ts';
import type { Datastore } from '../../../storage/datastore/datastore.ts';
import { NbdClient } from '../../../storage/images/nbd/client.ts';
import { planRun } from '../../core/run-plan.ts';
import { backupStrategies } from '../../strategies.ts';
import { type DifferentialRequest, restoreDifferentially } from '../differential.ts';

export const vmid = 100;

/** Returns a generator of integers from 0 to `below` - 1. */
export function seededNumbers(seed: number): (below: number) => number {
  let count = 0;
  return (below) => createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32BE() % below;
}

export class DifferentialBed {
  /** The log of the last restore. */
  log = '';
  private backups = 0;

  constructor(
    readonly bed: Testbed,
    private readonly type: GuestType,
  ) {}

  get file() {
    return readGuest(this.bed.services.store, this.type, 'pve1', vmid).file;
  }

  /** Sets options, or removes those that are undefined. */
  configure(change: Readonly<Record<string, string | undefined>>): Promise<void> {
    const merged = Object.entries({ ...this.file.properties, ...change });
    const properties = Object.fromEntries(merged.flatMap(([key, text]) => (text ? [[key, text]] : [])));
    return updateGuestConfigFile(this.bed.services, vmid, 'test', (file) => ({ ...file, properties }));
  }

  async datastore(storage = 'local'): Promise<Datastore> {
    const { datastore } = await this.bed.services.storage.driver(storage);
    if (!datastore) throw new Error(`'${storage}' has no datastore`);
    return datastore;
  }

  /** Returns the volume ID of a new deduplicated backup. */
  async backUp(exclude: readonly string[] = [], storage = 'local'): Promise<string> {
    const { services } = this.bed;
    const { writer } = backupStrategies[this.type];
    const datastore = await this.datastore(storage);
    const backup = await datastore.begin({ type: writer.datastoreType, vmid, time: ++this.backups });
    const settings = { ...planRun({ storage, mode: 'stop' }, {}).settings(services.storage), exclude };
    const hooks = { async beforePause() {}, async beforeResume() {}, async afterResume() {} };
    const task = testTask({ user: 'root@pam' });
    await withLockedGuest(services, vmid, task, (guest) =>
      writer.writeDeduplicated(
        services,
        { guest, settings, begin: new Date(), restart: false, hooks },
        { storage, datastore, backup },
        task,
      ),
    );
    return `${storage}:backup/${backup.name}`;
  }

  async restore(archive: string, options: Partial<DifferentialRequest> = {}): Promise<void> {
    this.log = '';
    const log = (line: unknown) => {
      this.log += `${line}\n`;
    };
    const request = { vmid, archive, storage: undefined, limitFor: () => undefined, ...options };
    await restoreDifferentially(this.bed.services, request, testTask({ user: 'root@pam', log, warn: log }));
  }

  /**
   * Restores with a failure from the given step on. A step is a commit to the config store or the read of a chunk. Without
   * a snapshot, a write to a disk is a step too, because all chunks may have been read before the first one.
   * Returns false if the restore has fewer steps.
   */
  async interruptAt(step: number, archive: string, options?: Partial<DifferentialRequest>): Promise<boolean> {
    const { services } = this.bed;
    const { store } = services;
    const datastore = await this.datastore();
    const { commit } = store;
    const { open } = datastore;
    const { write } = NbdClient.prototype;
    let steps = 0;
    const failing =
      <Args extends unknown[], Result>(work: (...args: Args) => Promise<Result>) =>
      (...args: Args) =>
        steps++ >= step ? Promise.reject(new Error('interrupted')) : work(...args);
    store.commit = failing(commit.bind(store));
    datastore.open = async (name) => {
      const backup = await open.call(datastore, name);
      backup.chunk = failing(backup.chunk.bind(backup));
      return backup;
    };
    if (options?.takesSnapshot === false)
      NbdClient.prototype.write = function (this: NbdClient, offset, data) {
        return failing(write.bind(this))(offset, data);
      };
    try {
      await this.restore(archive, options);
      return false;
    } catch (error) {
      if (steps <= step) throw error;
      return true;
    } finally {
      [store.commit, datastore.open, NbdClient.prototype.write] = [commit, open, write];
      for (const name of Object.keys(this.file.snapshots))
        await abandonSnapshot(services, guestDrivers[this.type], vmid, name);
    }
  }
}
