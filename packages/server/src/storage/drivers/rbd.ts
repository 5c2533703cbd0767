/**
 * Driver for the `rbd` storage type, which stores images in a Ceph pool. By default, the kernel maps the disks of running
 * VMs, so that QEMU needs no key, and the node's tools use librbd. With `krbd 1`, everything uses the kernel, which
 * containers require. With `krbd 0`, only the state of a TPM is mapped.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import type { QemuBlockSource } from '../core/block-layers.ts';
import { isOn } from '../core/config/storage-config.ts';
import type {
  DeviceNeed,
  DriverHost,
  ImageUsage,
  Leftover,
  StorageConfig,
  StorageDriver,
  StorageStatus,
} from '../core/driver.ts';
import { imageInUseError } from '../core/errors.ts';
import { indexLocalHolders } from '../deletion/local-holders.ts';
import { CephClient } from '../tools/ceph.ts';
import { readPoolStatus } from '../tools/ceph-pool-status.ts';
import { createFlatDriver, unlessTaken } from './block-base.ts';
import type { FlatBackend, FlatSnapshots, FlatVolume } from './flat-backend.ts';
import { type ImageClient, ImageClients } from './rbd-clients.ts';
import { KernelMappings, MappingRefusedError } from './rbd-mappings.ts';

/** `systemRoot` replaces the directory that contains `sys` and `dev` in tests. */
export const createRbdDriver = (
  config: StorageConfig,
  host: DriverHost,
  systemRoot?: string,
): StorageDriver => createFlatDriver(config, new CephPool(config, host, systemRoot));

const baseSnapshot = '__base__';

/** A row of `rbd ls --long`, describing either an image or a snapshot. */
interface ImageRow {
  readonly image: string;
  readonly size: number;
  readonly snapshot?: string;
  readonly parent?: { readonly image: string; readonly snapshot: string };
}

/** Output of `rbd info`. */
interface ImageInfo extends Pick<ImageRow, 'size' | 'parent'> {
  /** Empty for the obsolete image format 1, which also has no features or flags. */
  readonly id?: string;
  readonly features?: readonly string[];
  /** Problems such as `fast diff invalid`. */
  readonly flags?: readonly string[];
  readonly mirroring?: { readonly state: string };
  /** Local time in the format of ctime(3). librbd updates it once a minute, and the kernel client never. */
  readonly modify_timestamp?: string;
}

/** A row of `rbd snap ls`. */
interface SnapshotRow {
  readonly id: number;
  readonly name: string;
  readonly protected?: 'true' | 'false';
}

/** A row of `rbd trash ls --long`. */
interface TrashRow {
  readonly id: string;
  readonly name: string;
  readonly source: string;
  /** Local time in the format of ctime(3). */
  readonly deleted_at: string;
}

const volumeOf = (file: string, { size, parent }: ImageInfo, used: number): FlatVolume => ({
  file,
  size,
  used,
  ...(parent?.snapshot === baseSnapshot ? { base: parent.image } : {}),
});

const ownerOf = (file: string): number => Number(/^(?:vm|base)-(\d+)-/.exec(file)?.[1] ?? 0);

const isBusy = (error: unknown): boolean =>
  error instanceof RyokanError && error.cause instanceof ExecError && /busy/i.test(error.cause.stderr);

class CephPool implements FlatBackend {
  readonly capabilities: FlatBackend['capabilities'];
  readonly snapshots: FlatSnapshots;
  private readonly properties: StorageConfig['properties'];
  private readonly pool: string;
  private readonly client: CephClient;
  private readonly usesKrbd: boolean;
  private readonly clients: ImageClients;
  private readonly mappings: KernelMappings;

  constructor(
    config: StorageConfig,
    private readonly host: DriverHost,
    systemRoot: string | undefined,
  ) {
    this.properties = config.properties;
    const { pool = 'rbd', namespace = '', krbd } = config.properties;
    this.pool = pool;
    this.client = new CephClient(config, host);
    this.usesKrbd = isOn(krbd);
    const clients = new ImageClients(this.client, pool, namespace);
    this.clients = clients;
    this.mappings = new KernelMappings(
      { pool, namespace, clients, rbd: (args) => this.rbd(args), clusterId: () => this.clusterId() },
      systemRoot,
    );
    this.snapshots = new CephSnapshots(this);
    this.capabilities = {
      imageFormats: ['raw'],
      localPath: this.usesKrbd,
      shared: true,
      snapshot: ['raw'],
      liveSnapshot: 'storage',
      rollbackToNewestOnly: false,
      linkedClone: ['raw'],
      snapshotClone: [],
      independentClones: [],
      resize: true,
      directIo: true,
      avoidIoUring: 'cached',
      thin: true,
      incrementalSend: false,
    };
  }

  async activate(): Promise<void> {
    await this.client.writeConfiguration();
    if (this.usesKrbd) await this.mappings.identifyCluster();
  }

  status(): Promise<StorageStatus> {
    return readPoolStatus(this.client, this.properties['data-pool'] ?? this.pool);
  }

  /** The monitors alone respond to `ceph df`, but the names of the images are stored on the OSDs. */
  isServingData(): Promise<boolean> {
    return this.client.respondsTo(['ls', this.poolName]);
  }

  /** Reports no used space, because `rbd du` of a pool reads the object map of every image and snapshot. */
  async list(): Promise<FlatVolume[]> {
    const rows = await this.client.listImages<ImageRow>(['ls', '--long', '--format', 'json', this.poolName]);
    // rbd also lists the names of half-removed images, so a new image with such a name appears twice.
    const images = new Map(
      rows.filter(({ snapshot }) => snapshot === undefined).map((row) => [row.image, row]),
    );
    return [...images.values()].map((row) => volumeOf(row.image, row, 0));
  }

  /** Lists the images of interrupted removals. `rbd rm` moves an image to the trash before it deletes its data. */
  async leftovers(): Promise<Leftover[]> {
    const args = ['trash', 'ls', '--all', '--long', '--format', 'json', this.poolName];
    return (await this.client.listImages<TrashRow>(args))
      .filter(({ source, name }) => source === 'REMOVING' && ownerOf(name) > 0)
      .map(({ id, name, deleted_at: deletedAt }) => ({
        name: `del_${name}_${id}`,
        kind: 'temporary',
        size: 0,
        used: 0,
        time: Date.parse(deletedAt) / 1000,
        vmid: ownerOf(name),
      }));
  }

  async find(file: string): Promise<FlatVolume | undefined> {
    const image = await this.imageInfo(file).catch((error: unknown) => {
      if (error instanceof ExecError && /error opening image .*: \(2\)/.test(error.stderr)) return undefined;
      throw error;
    });
    if (!image) return undefined;
    // Without a valid fast-diff map, `rbd du` queries every object of the image, which takes minutes.
    const isQuick = image.features?.includes('fast-diff') && !image.flags?.length;
    return volumeOf(file, image, isQuick ? await this.usedBytes(file).catch(() => 0) : 0);
  }

  /** Options that place the data of a new image. A clone does not inherit them from its base. */
  get placement(): string[] {
    const dataPool = this.properties['data-pool'];
    return dataPool === undefined ? [] : ['--data-pool', dataPool];
  }

  create(file: string, size: number): Promise<boolean> {
    return this.make(['create', '--size', `${size}B`, ...this.placement, this.nameOf(file)]);
  }

  async remove(file: string): Promise<void> {
    // A leftover is removed by its ID, because a new image may have its name.
    const trashId = /^del_.+_([0-9a-f]+)$/.exec(file)?.[1];
    if (trashId !== undefined)
      return void (await this.rbd(['trash', 'rm', '--no-progress', this.nameOf(trashId)]));
    await this.unmapWithSnapshots(file);
    const snapshots = await this.allSnapshots(file);
    // `rbd rm` refuses an image that a client has open, but only after its snapshots have been removed.
    if (snapshots.length > 0 && (await this.isOpen(file))) throw await imageInUseError(undefined);
    for (const { name: snapshot, protected: isProtected } of snapshots) {
      const name = `${this.nameOf(file)}@${snapshot}`;
      // An interrupted conversion or removal leaves the snapshot unprotected, and rbd would refuse to unprotect it.
      if (snapshot === baseSnapshot && isProtected !== 'false') await this.rbd(['snap', 'unprotect', name]);
      await this.rbd(['snap', 'rm', '--no-progress', name]);
    }
    await this.rbd(['rm', '--no-progress', this.nameOf(file)]);
  }

  async resize(file: string, size: number, isOpen: boolean): Promise<void> {
    // A QEMU that uses librbd grows the image itself.
    if (isOpen && !this.usesKrbd && (await this.mappings.devicesOf(file)).length === 0) return;
    await this.rbd(['resize', '--no-progress', '--size', `${size}B`, this.nameOf(file)]);
  }

  async rename(file: string, to: string): Promise<boolean> {
    await this.unmapWithSnapshots(file);
    return this.make(['rename', this.nameOf(file), this.nameOf(to)]);
  }

  async prepare(file: string, snapshot?: string): Promise<void> {
    if (this.usesKrbd) await this.map(file, snapshot);
  }

  async mapDevice(file: string, need: DeviceNeed): Promise<QemuBlockSource | undefined> {
    const isOptional = need !== 'required' && !this.usesKrbd;
    if (isOptional && this.properties.krbd !== undefined) return undefined;
    const fallBack = (reason: AnyText): undefined => {
      if (need === 'planned') return;
      this.host.logToTask?.(
        msg`[storage.cephKeyGiven] QEMU gets the key of the Ceph pool '${this.pool}' to open '${file}': ${reason}`,
      );
    };
    if (isOptional && !(await this.mappings.isAvailable()))
      return fallBack(msg`[storage.noKernelClient] this node lacks the kernel module 'rbd' or udev`);
    await this.mappings.identifyCluster();
    // Like librbd, use protocol v2, which can be encrypted. The kernel's default is v1.
    const options = isOptional ? [`ms_mode=${this.client.encryptsTraffic ? 'secure' : 'prefer-crc'}`] : [];
    try {
      if (need !== 'planned') await this.map(file, undefined, options);
    } catch (error) {
      if (isOptional && error instanceof MappingRefusedError) return fallBack(textOf(error));
      throw error;
    }
    return { driver: 'host_device', filename: this.mappings.path(file) };
  }

  async release(vmid: number): Promise<void> {
    await this.mappings
      .unmap((name) => ownerOf(name) === vmid)
      .catch((error: unknown) => {
        // An open image stays mapped.
        if (!isBusy(error)) throw error;
      });
  }

  private async map(file: string, snapshot?: string, options?: readonly string[]): Promise<void> {
    await this.host.claimVolumes?.(ownerOf(file));
    const { id: imageId = '' } = await this.imageInfo(file);
    if (snapshot === undefined) return this.mappings.map({ name: file, imageId }, options);
    const snapshotId = String((await this.allSnapshots(file)).find(({ name }) => name === snapshot)?.id);
    await this.mappings.map({ name: `${file}@${snapshot}`, imageId, snapshotId });
  }

  /** `name` is `image` or `image@snapshot`. */
  async unmap(name: string): Promise<void> {
    await this.mappings.unmap((mapped) => mapped === name);
  }

  /** Writes the page cache of a mapped image, which QEMU does not flush with `cache=unsafe`. */
  async flush(file: string): Promise<void> {
    for (const device of await this.mappings.devicesOf(file)) await run('sync', [device]);
  }

  private async unmapWithSnapshots(file: string): Promise<void> {
    await this.mappings.unmap((mapped) => mapped.split('@')[0] === file);
  }

  /** Blocklists every client that it can find, even if a step fails, and then rejects with the first error. */
  async seize(file: string, confirm?: () => Promise<void>): Promise<void> {
    const errors: unknown[] = [];
    const recordError = <T>(error: unknown): T[] => {
      errors.push(error);
      return [];
    };
    const info = this.imageInfo(file);
    const image = info.then(({ id = '' }) => ({ name: file, imageId: id }));
    // The watch of a node that is cut off expires after 30 s, but its lock remains.
    const [recorded, watchers, lockHolders, own, mirrors] = await Promise.all([
      image.then((identity) => this.clients.recorded(identity)).catch(recordError<string>),
      this.clients.watchers(file).catch(recordError<ImageClient>),
      this.clients.lockHolders(file).catch(recordError<ImageClient>),
      this.mappings.addressesOf(file),
      // One client of rbd-mirror serves the whole pool. If it cannot be identified, it is fenced with the others.
      info
        .then(({ mirroring }) => (mirroring?.state === 'enabled' ? this.clients.mirrorDaemons() : []))
        .catch((): string[] => []),
    ]);
    // With krbd, a kernel client without a record may serve all guests of a healthy node. If its node fails, it resets.
    const others = [...watchers, ...lockHolders].filter(({ address, isKernel }) =>
      isKernel ? !this.usesKrbd : !mirrors.includes(address),
    );
    await confirm?.();
    for (const address of new Set([...recorded, ...others.map((client) => client.address)])) {
      // A mapping of this node may still be flushing the writes of the guest's last run.
      if (own.includes(address)) continue;
      try {
        await this.clients.blocklist(address);
        if (recorded.includes(address)) await this.clients.forget(await image, address);
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  async usage(file: string): Promise<ImageUsage> {
    const { mirroring, modify_timestamp: modified = '' } = await this.imageInfo(file);
    const lastWrite = Date.parse(modified) / 1000 || undefined;
    // rbd-mirror watches every mirrored image. `rbd rm` tells it apart from other clients.
    if (mirroring?.state === 'enabled') return { lastWrite };
    // A mapping of this node is a client even while it is idle. With krbd, the caller checks the device itself.
    const own = await this.mappings.addressesOf(file);
    const ignored = own.length > 0 && !this.usesKrbd && (await this.isOpenHere(file)) ? [] : own;
    const addressesOf = (clients: readonly ImageClient[]) =>
      clients.map(({ address }) => address).filter((address) => !ignored.includes(address));
    const clients = addressesOf(await this.clients.watchers(file));
    return { clients, lockHolders: addressesOf(await this.clients.lockHolders(file)), lastWrite };
  }

  private async isOpenHere(file: string): Promise<boolean> {
    const holdersOf = await indexLocalHolders();
    return (await Promise.all((await this.mappings.devicesOf(file)).map(holdersOf))).flat().length > 0;
  }

  /** Ignores the mappings of this node, because the kernel refuses to unmap one that is open. */
  async isOpen(file: string): Promise<boolean> {
    const own = await this.mappings.addressesOf(file);
    if ((await this.clients.watchers(file)).every(({ address }) => own.includes(address))) return false;
    // rbd-mirror watches every mirrored image, and `rbd rm` ignores its watch.
    return (await this.imageInfo(file)).mirroring?.state !== 'enabled';
  }

  get path(): ((file: string) => string) | undefined {
    return this.usesKrbd ? (file) => this.mappings.path(file) : undefined;
  }

  source(file: string): QemuBlockSource {
    if (this.usesKrbd) return { driver: 'host_device', filename: this.mappings.path(file) };
    const { namespace } = this.properties;
    return {
      driver: 'rbd',
      pool: this.pool,
      image: file,
      conf: this.client.configurationPath,
      user: this.client.user,
      ...(namespace === undefined ? {} : { namespace }),
    };
  }

  /** Returns all Ceph snapshots of the image, oldest first. */
  async allSnapshots(file: string): Promise<SnapshotRow[]> {
    const text = await this.rbd(['snap', 'ls', '--format', 'json', this.nameOf(file)]);
    return (JSON.parse(text) as SnapshotRow[]).sort((a, b) => a.id - b.id);
  }

  make(args: readonly string[]): Promise<boolean> {
    return unlessTaken(this.rbd(args), /File exists|already exists/i);
  }

  rbd(args: readonly string[]): Promise<string> {
    return this.client.run('rbd', args);
  }

  nameOf(file: string): string {
    const { namespace } = this.properties;
    return [this.pool, ...(namespace === undefined ? [] : [namespace]), file].join('/');
  }

  private async imageInfo(file: string): Promise<ImageInfo> {
    return JSON.parse(await this.rbd(['info', '--format', 'json', this.nameOf(file)])) as ImageInfo;
  }

  /** Returns the bytes used by an image and its snapshots. */
  private async usedBytes(file: string): Promise<number> {
    const text = await this.rbd(['du', '--format', 'json', this.nameOf(file)]);
    const { images } = JSON.parse(text) as { images: readonly { readonly used_size: number }[] };
    return images.reduce((sum, row) => sum + row.used_size, 0);
  }

  private async clusterId(): Promise<string> {
    const text = await this.client.run('ceph', ['fsid', '--format', 'json']);
    return (JSON.parse(text) as { fsid: string }).fsid;
  }

  private get poolName(): string {
    const { namespace } = this.properties;
    return namespace === undefined ? this.pool : `${this.pool}/${namespace}`;
  }
}

class CephSnapshots implements FlatSnapshots {
  constructor(private readonly pool: CephPool) {}

  async list(file: string): Promise<string[]> {
    return (await this.pool.allSnapshots(file))
      .map(({ name }) => name)
      .filter((name) => name !== baseSnapshot);
  }

  async create(file: string, snapshot: string): Promise<void> {
    await this.pool.flush(file);
    await this.pool.rbd(['snap', 'create', '--no-progress', this.nameOf(file, snapshot)]);
  }

  async delete(file: string, snapshot: string): Promise<void> {
    await this.pool.unmap(`${file}@${snapshot}`);
    await this.pool.rbd(['snap', 'rm', '--no-progress', this.nameOf(file, snapshot)]);
  }

  async rollback(file: string, snapshot: string): Promise<void> {
    // The kernel may have cached data from before the rollback.
    await this.pool.unmap(file);
    await this.pool.rbd(['snap', 'rollback', '--no-progress', this.nameOf(file, snapshot)]);
  }

  async source(file: string, snapshot: string): Promise<QemuBlockSource> {
    const source = this.pool.source(file);
    if (source.driver === 'rbd') return { ...source, snapshot };
    await this.pool.prepare(file, snapshot);
    return { ...source, filename: `${String(source.filename)}@${snapshot}` };
  }

  async hasBaseSnapshot(file: string): Promise<boolean> {
    return (await this.baseSnapshotOf(file)) !== undefined;
  }

  async sealBase(file: string): Promise<void> {
    const present = await this.baseSnapshotOf(file);
    if (!present) await unlessTaken(this.create(file, baseSnapshot), /File exists/);
    if (present?.protected !== 'true')
      await this.pool.rbd(['snap', 'protect', this.nameOf(file, baseSnapshot)]);
  }

  private async baseSnapshotOf(file: string): Promise<SnapshotRow | undefined> {
    return (await this.pool.allSnapshots(file)).find(({ name }) => name === baseSnapshot);
  }

  clone(base: string, snapshot = baseSnapshot, to: string): Promise<boolean> {
    const names = [this.nameOf(base, snapshot), this.pool.nameOf(to)];
    return this.pool.make(['clone', ...this.pool.placement, ...names]);
  }

  private nameOf(file: string, snapshot: string): string {
    return `${this.pool.nameOf(file)}@${snapshot}`;
  }
}
