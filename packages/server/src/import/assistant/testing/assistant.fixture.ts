/** A source and a node in memory, with a hook before and after every effect. */
import { mkdtempSync, rmSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import type { Caller } from '../../../access/caller.ts';
import { tryReadGuest, updateGuestConfigFile } from '../../../guests/core/guest-store.ts';
import { dataPaths } from '../../../host/paths.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { chunkBytes } from '../../../storage/copy/blocks/changed-chunks.ts';
import type { StorageDriver } from '../../../storage/core/driver.ts';
import type { StorageManager, Volume } from '../../../storage/core/manager.ts';
import type { TaskRow } from '../../../tasks/tasks.ts';
import { digestChunk } from '../copy/chunk-digests.ts';
import { requireEntry } from '../queue.ts';
import { type EnqueueRequest, enqueue } from '../requests.ts';
import { runEntry } from '../run.ts';
import type { ByteRange, DiskReader, GuestDescription, ImportSource, PowerState } from '../source.ts';

export const root = partial<Caller>({ user: 'root@pam', isRoot: true, can: () => true, authorize() {} });
export const brokenLink = new RyokanError('unavailable', 'connection reset');

export class ImportWorld {
  power: PowerState = 'on';
  hasAutostart = true;
  hasView = false;
  isCopyRunning = false;
  /** The running guests other than the imported one, whose VMIDs are below 120. */
  readonly otherRunning = new Set<number>();
  haveBothRun = false;
  disk = Buffer.alloc(8192, 'data');
  version = '1';
  /** The source can hash its disk. */
  hashes = true;
  /** The changed chunks according to a snapshot. */
  namedChunks: number[] | undefined;
  startObstacle: string | undefined;
  description: Partial<GuestDescription> = {};
  readonly offsets: number[] = [];
  readonly tasks = new Map<string, Partial<TaskRow>>();
  hook: (point: string) => unknown = () => {};
  readonly services;
  // The tests write thousands of queue files, each with a sync.
  private readonly folder = mkdtempSync('/dev/shm/ryokan-import-');

  /** `volumes` holds the content of this node's volumes. */
  constructor(readonly volumes: Map<string, Buffer>) {
    volumes.clear();
    this.services = testServices({
      paths: dataPaths(this.folder),
      storage: this.storage(),
      locks: {
        with: <T>(name: string, work: () => Promise<T>) =>
          name === 'import-queue' ? this.effect('queue', work) : work(),
      },
      tasks: {
        get: (upid: string) => this.tasks.get(upid) as TaskRow | undefined,
        stop: async () => {},
        start: async () => {
          this.tasks.set(`UPID:${this.tasks.size + 1}`, {});
          return `UPID:${this.tasks.size}`;
        },
      },
    });
    const { store } = this.services;
    const commit = store.commit.bind(store);
    store.commit = (...args) => this.effect('commit', () => commit(...args));
  }

  close = (): void => rmSync(this.folder, { recursive: true });
  entry = (id: string) => requireEntry(this.services.paths, id);
  config = (vmid = 120) => tryReadGuest(this.services, 'qemu', vmid)?.file.properties;

  private async effect<T>(name: string, work: () => T | Promise<T>): Promise<T> {
    await this.hook(`before ${name}`);
    const result = await work();
    this.haveBothRun ||= this.isCopyRunning && (this.power !== 'off' || this.hasAutostart);
    await this.hook(`after ${name}`);
    return result;
  }

  private change = (name: string, state: Partial<ImportWorld>): Promise<void> =>
    this.effect(name, () => void Object.assign(this, state));

  private storage(): StorageManager {
    const config = { storage: 'local', type: 'dir', properties: { content: 'images,rootdir,snippets' } };
    return partial<StorageManager>({
      configs: () => [config],
      config: () => config,
      assertContentAllowed() {},
      list: async () => [],
      driver: async () =>
        partial<StorageDriver>({
          capabilities: {
            imageFormats: ['raw'],
            snapshot: [],
            linkedClone: ['raw'],
            thin: true,
            localPath: true,
          },
          status: async () => ({ total: 2 ** 40, used: 0, available: 2 ** 40, active: true }),
        }),
      allocate: (_storage, { vmid, size, onPlaced }) =>
        this.effect('allocate', () => {
          const volid = `local:${vmid}/vm-${vmid}-disk-${this.volumes.size}.raw`;
          this.volumes.set(volid, Buffer.alloc(size));
          onPlaced?.(volid);
          return volid;
        }),
      info: async (volid) => {
        const data = this.volumes.get(volid);
        if (!data) throw new RyokanError('not-found', volid);
        return partial<Volume>({ volid, size: data.length, format: 'raw' });
      },
      remove: (volid) => this.effect('remove', () => void this.volumes.delete(volid)),
      makeBase: async (volid) => volid.replace('/vm-', '/base-'),
      imageSource: async () => ({ source: { driver: 'nbd' }, format: 'raw' }),
    });
  }

  private describe(id: string): GuestDescription {
    return {
      id,
      name: `web${id}`,
      type: 'qemu',
      power: this.power,
      vmid: Number(id),
      config: { memory: '64', scsi0: 'local:vm-1-disk-0', onboot: this.hasAutostart ? '1' : '0' },
      volumes: [{ key: 'scsi0', storage: 'local', size: this.disk.length }],
      nics: [],
      notes: [],
      ...this.description,
    };
  }

  private async *read(disk: Buffer, { offset, length }: ByteRange): AsyncGenerator<Buffer> {
    this.offsets.push(offset);
    for (let at = offset; at < offset + length; at += 2 ** 20)
      yield await this.effect(`read ${at / 2 ** 20}`, () =>
        disk.subarray(at, Math.min(at + 2 ** 20, offset + length)),
      );
  }

  private async *digests(): AsyncGenerator<Buffer> {
    for (let at = 0; at < this.disk.length; at += chunkBytes)
      yield await this.effect('digest', () => digestChunk(this.disk.subarray(at, at + chunkBytes)));
  }

  reader = (): DiskReader => ({
    size: this.disk.length,
    version: this.version,
    read: (range) => this.read(this.disk, range),
    ...(this.hashes ? { digests: () => this.digests() } : {}),
    changesSince: async () => this.namedChunks && { chunks: new Set(this.namedChunks) },
    close: async () => {},
  });

  /** The guest writes to its disk until it is off. */
  private shutDown(): void {
    this.disk.write('last write', 4096);
    Object.assign(this, { power: 'off', version: `${this.version}+` });
  }

  source: ImportSource = {
    list: async () => ['120', '121'].map((id) => this.describe(id)),
    describe: async (id) => this.describe(id),
    checkPermissions: async () => [],
    probe: async () => ({}),
    powerState: () => this.effect('power', () => this.power),
    control: {
      readAutostart: async () => ({ enabled: String(this.hasAutostart) }),
      disableAutostart: () => this.change('disable autostart', { hasAutostart: false }),
      restoreAutostart: (_id, { enabled }) =>
        this.change('restore autostart', { hasAutostart: enabled === 'true' }),
      shutDown: () => this.effect('shutdown', () => this.shutDown()),
      startObstacle: async () => this.startObstacle,
      start: () => this.change('start source', { power: 'on' }),
    },
    openView: async () => {
      await this.change('open view', { hasView: true });
      return { openDisk: async () => this.reader() };
    },
    releaseView: () => this.change('release view', { hasView: false }),
    close: async () => {},
  };

  async enqueue(request: Partial<EnqueueRequest> = {}, caller = root): Promise<string> {
    const context = { services: this.services, caller, source: this.source };
    const [id = ''] = await enqueue(context, {
      source: 'old',
      guest: ['120'],
      action: 'cutover',
      ...request,
    });
    return id;
  }

  /** Runs an entry with `hook`, and undoes its new volumes after a failure, as the task manager does. */
  async run(id: string, hook: ImportWorld['hook'] = () => {}): Promise<void> {
    const created: string[] = [];
    this.hook = hook;
    await runEntry(
      {
        services: this.services,
        task: testTask({
          undo: (_name, { volid }) => created.push(String(volid)),
          keep: () => created.splice(0),
        }),
        caller: root,
        guests: {
          isStopped: async (vmid) => !(vmid < 120 ? this.otherRunning.has(vmid) : this.isCopyRunning),
          start: () => this.change('start copy', { isCopyRunning: true }),
          setAutostart: (vmid, isEnabled) =>
            updateGuestConfigFile(this.services, vmid, root.user, (file) => ({
              ...file,
              properties: { ...file.properties, onboot: isEnabled ? '1' : '0' },
            })),
          disable: () => this.change('disable copy', { isCopyRunning: false }),
        },
        connect: (_id, _signal, work) => work(this.source),
      },
      id,
    ).catch(() => {
      for (const volid of created) this.volumes.delete(volid);
    });
    this.hook = () => {};
  }
}
