/** A second site with the job `dr`, whose tasks run in the test process on real storages and can be interrupted. */
import { readFile, rm } from 'node:fs/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { standbyFailover, standbyJobUpdate } from '@ryokan/api/methods/backup/standby.ts';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { backupUndos } from '../../backup/backup-undos.ts';
import { withStoredBackup } from '../../backup/core/source.ts';
import { type SiteFacts, siteFactsBlob } from '../../backup/core/standby-blobs.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { guestOwner, readGuest, updateGuestConfigFile } from '../../guests/core/guest-store.ts';
import { guestUndos } from '../../guests/guest-undos.ts';
import { openSavedBitmaps } from '../../guests/qemu/saved-bitmaps/records.ts';
import { run } from '../../host/process/exec.ts';
import { testTask } from '../../node/testing/services.ts';
import {
  addChunk,
  type Datastore,
  type NewBackup,
  type StoredBackup,
} from '../../storage/datastore/datastore.ts';
import { chunkSize, digestsIn, FixedIndex } from '../../storage/datastore/index-file.ts';
import { NbdClient } from '../../storage/images/nbd/client.ts';
import { registerStorageUndos } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { UndoRecord } from '../../tasks/undo.ts';
import { UndoTable, undoRecords } from '../../tasks/undo.ts';
import { standbyCheck } from '../health.ts';
import { requireStandbyJob } from '../job.ts';
import { changeStandbyJob, createStandbyJob } from '../job-changes.ts';
import { guestsOfJob, nowSeconds } from '../records.ts';
import { runFailover } from '../takeover.ts';
import { Update } from '../update.ts';

const root = { user: 'root@pam', isRoot: true };
const tailBytes = 64 * 1024;

/** Returns a disk with one chunk for each character, which fills it. The last chunk is short. */
export const diskOf = (letters: string): Buffer =>
  Buffer.concat(
    [...letters].map((letter, at) => Buffer.alloc(at < letters.length - 1 ? chunkSize : tailBytes, letter)),
  );

/** The inverse of `diskOf`. A chunk with mixed content is a question mark. */
function lettersOf(disk: Buffer): string {
  let letters = '';
  for (let start = 0; start < disk.length; start += chunkSize) {
    const chunk = disk.subarray(start, start + chunkSize);
    letters += chunk.subarray(1).equals(chunk.subarray(0, -1)) ? chunk.toString('latin1', 0, 1) : '?';
  }
  return letters;
}

export interface SourceBackup {
  readonly vmid?: number;
  readonly time?: number;
  /** Lines of the config. By default, the guest has a uid, as in a backup by Ryokan. */
  readonly config?: string;
  readonly firewall?: string;
  readonly facts?: SiteFacts;
  readonly storage?: string;
}

export class StandbyBed {
  /** The log of the last task. */
  log = '';
  /** The number of chunks that the last task has read from the source. */
  fetched = 0;
  jobId = 'dr';
  private time = nowSeconds() - 1000;
  private readonly undos = new UndoTable();

  private constructor(readonly bed: Testbed) {
    guestUndos(this.undos, bed.services);
    backupUndos(this.undos, bed.services);
    registerStorageUndos(this.undos, bed.services.paths.spool);
  }

  /** `keys` names the storages that are encrypted, each with a key of its own. */
  static async make(keys: readonly string[] = []): Promise<StandbyBed> {
    const site = new StandbyBed(await Testbed.make());
    await openSavedBitmaps(site.services);
    for (const storage of ['main', 'points']) await site.addFolder(storage, keys.includes(storage));
    await createStandbyJob(
      site.services,
      { id: 'dr', source: 'main', points: 'points', storage: 'local' },
      root,
    );
    return site;
  }

  get services() {
    return this.bed.services;
  }

  get job() {
    return requireStandbyJob(this.services.store, this.jobId);
  }

  get guests() {
    return guestsOfJob(this.services.store, this.job);
  }

  folderOf = (storage: string): string => `${this.bed.root}-${storage}`;

  states = (): string[] => this.guests.map(({ vmid, state }) => `${vmid} ${state}`);

  /** Returns the path, size and modification time of each file of a storage. */
  async listing(storage: string): Promise<string[]> {
    return (await run('find', [this.folderOf(storage), '-printf', '%p %s %T@\\n'])).stdout.split('\n').sort();
  }

  async editConfig(edit: (properties: ConfigProperties) => ConfigProperties): Promise<void> {
    await updateGuestConfigFile(this.services, 100, 'test', (file) => ({
      ...file,
      properties: edit(file.properties),
    }));
  }

  async addStorage(definition: Readonly<Record<string, unknown>>): Promise<void> {
    const { status, reason, errors } = await this.bed.call('POST', '/storage', {
      content: 'backup',
      ...definition,
    });
    if (status !== 200) throw new Error(`${reason} ${JSON.stringify(errors)}`);
  }

  addFolder(storage: string, isEncrypted = false): Promise<void> {
    const key = isEncrypted ? { 'encryption-key': 'autogen' } : {};
    return this.addStorage({ storage, type: 'dir', path: this.folderOf(storage), deduplicate: 1, ...key });
  }

  async datastore(storage: string): Promise<Datastore> {
    const { datastore } = await this.services.storage.driver(storage);
    if (!datastore) throw new Error(`'${storage}' has no datastore`);
    return datastore;
  }

  /** Writes the backup of a VM as the main site would, and returns its time. */
  async backUp(letters: string, options: SourceBackup = {}): Promise<number> {
    const {
      vmid = 100,
      time = ++this.time,
      config = `meta: uid=u${vmid},rtime=1`,
      storage = 'main',
    } = options;
    const backup = await (await this.datastore(storage)).begin({ type: 'vm', vmid, time, keepsTime: true });
    const disk = diskOf(letters);
    const map = '#qmdump#map:scsi0:drive-scsi0:local-lvm:raw:';
    const text = `scsi0: local-lvm:vm-${vmid}-disk-0,size=${disk.length / 1024}K\n${config}\n${map}\n`;
    await backup.addBlob('qemu-server.conf', Buffer.from(text));
    if (options.firewall) await backup.addBlob('fw.conf', Buffer.from(options.firewall));
    if (options.facts) await backup.addBlob(siteFactsBlob, Buffer.from(JSON.stringify(options.facts)));
    const [sink, index] = [
      await backup.beginIndex('drive-scsi0.img', disk.length),
      new FixedIndex(disk.length),
    ];
    for (let at = 0; at < index.count; at++)
      index.set(at, (await addChunk(sink, disk.subarray(at * chunkSize, (at + 1) * chunkSize))).digest);
    await sink.finish(index);
    await backup.finish();
    backup.close();
    return time;
  }

  set(settings: Omit<ParamsOf<typeof standbyJobUpdate>, 'id'>): Promise<void> {
    return changeStandbyJob(this.services, { id: this.jobId, ...settings }, root);
  }

  config(vmid = 100) {
    return readGuest(this.services.store, guestOwner(this.services.store, vmid)?.type ?? 'qemu', 'pve1', vmid)
      .file.properties;
  }

  diskPath(vmid = 100): Promise<string> {
    return this.services.storage.path(this.config(vmid).scsi0?.split(',')[0] ?? '');
  }

  async letters(vmid = 100): Promise<string> {
    return lettersOf(await readFile(await this.diskPath(vmid)));
  }

  lettersIn(volid: string): Promise<string> {
    return withStoredBackup(this.services.storage, volid, async (backup) => {
      const digests = [...digestsIn(await backup.index('drive-scsi0.img.fidx'))];
      return lettersOf(
        Buffer.concat(await Promise.all(digests.map((digest) => backup.chunk(digest.toString('hex'))))),
      );
    });
  }

  /** Returns the IDs of the problems, without advice such as that to rehearse. */
  async findings(now = nowSeconds()): Promise<string[]> {
    const findings = await standbyCheck(this.services.store, () => now).run();
    return findings.filter(({ severity }) => severity !== 'info').map(({ id }) => id);
  }

  /** These resolve to false if the task was interrupted. See `task`. */
  update(step?: number): Promise<boolean> {
    return this.task((task) => new Update(this.services, this.job, task).run(), step);
  }

  failOver(params: Partial<ParamsOf<typeof standbyFailover>> = {}, step?: number): Promise<boolean> {
    const request = { node: 'pve1', id: this.jobId, start: false, ...params };
    return this.task((task) => runFailover(this.services, this.job, request, task), step);
  }

  /**
   * Runs a task whose worker dies at the given step, after which its undos run as they would in the daemon. A step is a
   * commit, the read of a chunk, a write to a disk, or a change to a volume or backup. Returns false if it has died.
   */
  async task(work: (task: TaskContext) => Promise<void>, step = Number.POSITIVE_INFINITY): Promise<boolean> {
    [this.log, this.fetched] = ['', 0];
    let steps = 0;
    const isDead = () => steps > step;
    const records: UndoRecord[] = [];
    const log = (line: unknown) => {
      this.log += `${line}\n`;
    };
    const undo = () =>
      this.undos.runAll(undoRecords(records.splice(0)), 'UPID:test', log, { interrupted: isDead() });
    const task = testTask({
      user: 'root@pam',
      log,
      warn: (line) => log(`WARN: ${line}`),
      undo: (name, args) => void (isDead() || records.push({ name, args })),
      keep: (next) => void (isDead() || records.splice(0, records.length, ...(next ? [next] : []))),
      rollBack: () => (isDead() ? Promise.reject(new Error('interrupted')) : undo()),
    });
    const restore = this.intercept(() => {
      if (++steps > step) throw new Error('interrupted');
    });
    const failure = await work(task).then(
      () => undefined,
      (error: unknown) => ({ error }),
    );
    restore();
    if (failure || isDead()) await undo();
    if (failure && !isDead())
      throw new Error(`${messageOf(failure.error)}\n${this.log}`, { cause: failure.error });
    return !isDead();
  }

  /** Calls `onStep` before each step, until the returned function is called. */
  private intercept(onStep: () => void): () => void {
    const { store, storage } = this.services;
    const restores: (() => void)[] = [];
    const wrap = <T extends object, Key extends keyof T>(
      object: T,
      key: Key,
      {
        before = onStep,
        after,
      }: { before?: () => void; after?: (result: never, first: unknown) => void } = {},
    ) => {
      const original = object[key] as (...args: unknown[]) => Promise<never>;
      if (wrapped.has(original)) return;
      const wrapper = async function (this: T, ...args: unknown[]) {
        before();
        const result = await original.apply(this, args);
        after?.(result, args[0]);
        return result;
      };
      wrapped.add(wrapper);
      Object.assign(object, { [key]: wrapper });
      restores.push(() => Object.assign(object, { [key]: original }));
    };
    const wrapped = new Set<unknown>();
    const watch = ({ datastore }: { datastore?: Datastore }, id: unknown) => {
      if (!datastore) return;
      const count = () => void (id === this.job.source && this.fetched++);
      wrap(datastore, 'begin', { after: (backup: NewBackup) => wrap(backup, 'finish') });
      wrap(datastore, 'open', {
        before() {},
        after: (backup: StoredBackup) => wrap(backup, 'chunk', { after: count }),
      });
    };
    wrap(store, 'commit');
    wrap(NbdClient.prototype, 'write');
    for (const key of ['allocate', 'remove', 'setAttributes'] as const) wrap(storage, key);
    wrap(storage, 'driver', { before() {}, after: watch });
    return () => {
      for (const restore of restores) restore();
    };
  }

  async cleanup(): Promise<void> {
    const folders = this.services.storage.configs().map(({ storage }) => this.folderOf(storage));
    await Promise.all(folders.map((folder) => rm(folder, { recursive: true, force: true })));
    await this.bed.cleanup();
  }
}
