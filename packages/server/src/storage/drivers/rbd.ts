/**
 * Driver for the `rbd` storage type, which stores images in a Ceph pool. QEMU accesses them through librbd.
 * With `krbd`, the kernel maps them as block devices, which containers require.
 */

import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir, readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { ExecError } from '../../host/process/exec.ts';
import { runTool } from '../../host/process/tools.ts';
import { findUser, guestUser } from '../../host/process/users.ts';
import type { DriverHost, QemuBlockSource, StorageConfig, StorageDriver, StorageStatus } from '../driver.ts';
import { imageInUseError } from '../errors.ts';
import { isOn } from '../storage-config.ts';
import {
  createFlatDriver,
  type FlatBackend,
  type FlatSnapshots,
  type FlatVolume,
  unlessTaken,
} from './block-base.ts';
import { deviceExists, grantDeviceToGuestUser } from './device.ts';

export const createRbdDriver = (config: StorageConfig, host: DriverHost): StorageDriver =>
  createFlatDriver(config, new CephPool(config, host));

const baseSnapshot = '__base__';
/** Timeout for Ceph commands, in ms. Without it, rbd waits forever if the monitors are down. */
const commandTimeoutMs = 20_000;

/** A row of `rbd ls --long`, describing either an image or a snapshot. */
interface ImageRow {
  readonly image: string;
  readonly size: number;
  readonly snapshot?: string;
  readonly parent?: { readonly image: string; readonly snapshot: string };
}

interface UsageRow {
  readonly name: string;
  readonly snapshot?: string;
  readonly used_size: number;
}

interface PoolRow {
  readonly name: string;
  readonly stats: { readonly stored: number; readonly max_avail: number };
}

class CephPool implements FlatBackend {
  readonly capabilities: FlatBackend['capabilities'];
  readonly snapshots: FlatSnapshots;
  private readonly properties: StorageConfig['properties'];
  private readonly storage: string;
  private readonly pool: string;
  private readonly inKernel: boolean;
  private readonly folder: string;
  private readonly keyring: string | undefined;

  constructor({ storage, properties }: StorageConfig, host: DriverHost) {
    this.properties = properties;
    this.storage = storage;
    this.pool = properties.pool ?? 'rbd';
    this.inKernel = isOn(properties.krbd);
    this.folder = host.runFolder;
    this.keyring = host.secret('keyring');
    this.snapshots = new CephSnapshots(this);
    this.capabilities = {
      imageFormats: ['raw'],
      localPath: this.inKernel,
      shared: true,
      snapshot: ['raw'],
      liveSnapshot: 'storage',
      rollbackToNewestOnly: false,
      linkedClone: ['raw'],
      snapshotClone: [],
      independentClones: [],
      resize: true,
      directIo: true,
      thin: true,
      incrementalSend: false,
    };
  }

  async activate(): Promise<void> {
    await this.writeConfiguration();
  }

  async status(): Promise<StorageStatus> {
    const text = await this.ceph('ceph', ['df', '--format', 'json']);
    const { pools } = JSON.parse(text) as { pools: readonly PoolRow[] };
    const row = pools.find(({ name }) => name === (this.properties['data-pool'] ?? this.pool));
    if (!row) {
      throw new RyokanError('state', msg('storage.noCephPool')`The Ceph cluster has no pool '${this.pool}'.`);
    }
    const { stored: used, max_avail: available } = row.stats;
    return { total: used + available, used, available, active: true };
  }

  async list(): Promise<FlatVolume[]> {
    const [rows, usage] = await Promise.all([this.images(), this.usage()]);
    return rows
      .filter(({ snapshot }) => snapshot === undefined)
      .map(({ image, size, parent }) => ({
        file: image,
        size,
        used: usage.get(image) ?? 0,
        ...(parent?.snapshot === baseSnapshot ? { base: parent.image } : {}),
      }));
  }

  create(file: string, size: number): Promise<boolean> {
    const dataPool = this.properties['data-pool'];
    const where = dataPool === undefined ? [] : ['--data-pool', dataPool];
    return this.make(['create', '--size', `${size}B`, ...where, this.nameOf(file)]);
  }

  async remove(file: string): Promise<void> {
    if (this.inKernel) await this.unmap(file);
    for (const snapshot of await this.allSnapshots(file)) {
      const name = `${this.nameOf(file)}@${snapshot}`;
      if (snapshot === baseSnapshot) await this.rbd(['snap', 'unprotect', name]);
      await this.rbd(['snap', 'rm', '--no-progress', name]);
    }
    await this.rbd(['rm', '--no-progress', this.nameOf(file)]);
  }

  async resize(file: string, size: number, isOpen: boolean): Promise<void> {
    if (isOpen && this.source(file).driver === 'rbd') return;
    await this.rbd(['resize', '--no-progress', '--size', `${size}B`, this.nameOf(file)]);
  }

  rename(file: string, to: string): Promise<boolean> {
    return this.make(['rename', this.nameOf(file), this.nameOf(to)]);
  }

  async prepare(file: string): Promise<void> {
    if (!this.inKernel) return;
    if (!(await deviceExists(this.devicePath(file)))) await this.rbd(['map', this.nameOf(file)]);
    await grantDeviceToGuestUser(this.devicePath(file));
  }

  /** Fencing is unavailable with krbd, because a single kernel client serves all guests on a node. */
  get seize(): ((file: string) => Promise<void>) | undefined {
    return this.inKernel ? undefined : (file) => this.blocklistWatchers(file);
  }

  private async blocklistWatchers(file: string): Promise<void> {
    const text = await this.rbd(['status', '--format', 'json', this.nameOf(file)]);
    const { watchers = [] } = JSON.parse(text) as { watchers?: readonly { readonly address: string }[] };
    for (const { address } of watchers) await this.ceph('ceph', ['osd', 'blocklist', 'add', address]);
  }

  get path(): ((file: string) => string) | undefined {
    return this.inKernel ? (file) => this.devicePath(file) : undefined;
  }

  source(file: string): QemuBlockSource {
    if (this.inKernel) return { driver: 'host_device', filename: this.devicePath(file) };
    const { namespace } = this.properties;
    return {
      driver: 'rbd',
      pool: this.pool,
      image: file,
      conf: this.configurationPath,
      user: this.user,
      ...(namespace === undefined ? {} : { namespace }),
    };
  }

  /** Returns all Ceph snapshots of the image, oldest first. */
  async allSnapshots(file: string): Promise<string[]> {
    const text = await this.rbd(['snap', 'ls', '--format', 'json', this.nameOf(file)]);
    return (JSON.parse(text) as { id: number; name: string }[])
      .sort((a, b) => a.id - b.id)
      .map(({ name }) => name);
  }

  make(args: readonly string[]): Promise<boolean> {
    return unlessTaken(this.rbd(args), /File exists|already exists/i);
  }

  rbd(args: readonly string[]): Promise<string> {
    return this.ceph('rbd', args);
  }

  nameOf(file: string): string {
    const { namespace } = this.properties;
    return [this.pool, ...(namespace === undefined ? [] : [namespace]), file].join('/');
  }

  private async images(): Promise<ImageRow[]> {
    return JSON.parse(await this.rbd(['ls', '--long', '--format', 'json', this.poolName])) as ImageRow[];
  }

  /** Returns the bytes used by each image, including its snapshots. */
  private async usage(): Promise<Map<string, number>> {
    const text = await this.rbd(['du', '--format', 'json', this.poolName]).catch(() => '{"images":[]}');
    const used = new Map<string, number>();
    for (const row of (JSON.parse(text) as { images: readonly UsageRow[] }).images)
      used.set(row.name, (used.get(row.name) ?? 0) + row.used_size);
    return used;
  }

  private get poolName(): string {
    const { namespace } = this.properties;
    return namespace === undefined ? this.pool : `${this.pool}/${namespace}`;
  }

  private get user(): string {
    return this.properties.username ?? 'admin';
  }

  private get configurationPath(): string {
    return join(this.folder, 'ceph.conf');
  }

  /**
   * Writes the monitor addresses and keyring with which rbd and QEMU connect to Ceph. Only root and the guest
   * user can read the files.
   */
  private async writeConfiguration(): Promise<void> {
    const { monhost } = this.properties;
    const keyring = this.keyring ?? readTextIfPresent(`/etc/ceph/ceph.client.${this.user}.keyring`);
    const cluster =
      monhost === undefined
        ? readTextIfPresent('/etc/ceph/ceph.conf')
        : `[global]\nmon_host = ${splitList(monhost).join(',')}\n${keyring === undefined ? 'auth_client_required = none\n' : ''}`;
    if (cluster === undefined) {
      throw new RyokanError(
        'state',
        msg(
          'storage.noCeph',
        )`storage '${this.storage}': this node has no /etc/ceph/ceph.conf. Specify 'monhost'.`,
      );
    }
    const path = join(this.folder, 'keyring');
    await ensureDir(this.folder, { mode: 0o711 });
    if (keyring !== undefined) await this.writeIfChanged(path, keyring);
    await this.writeIfChanged(
      this.configurationPath,
      `${cluster}\n[client.${this.user}]\nkeyring = ${path}\n`,
    );
  }

  private async writeIfChanged(path: string, text: string): Promise<void> {
    if (readTextIfPresent(path) === text) return;
    const owner = process.getuid?.() === 0 ? findUser(guestUser) : undefined;
    await writeFileAtomic(path, text, { mode: 0o400, ...(owner ? { owner } : {}) });
  }

  private devicePath(file: string): string {
    return `/dev/rbd/${this.nameOf(file)}`;
  }

  private async unmap(file: string): Promise<void> {
    if (await deviceExists(this.devicePath(file))) await this.rbd(['unmap', this.devicePath(file)]);
  }

  private async ceph(program: 'ceph' | 'rbd', args: readonly string[]): Promise<string> {
    const access = ['--conf', this.configurationPath, '--id', this.user];
    const limit = args[0] === 'rm' || args[0] === 'snap' ? {} : { timeout: commandTimeoutMs };
    try {
      return (await runTool(program, [...access, ...args], limit)).stdout;
    } catch (error) {
      throw error instanceof ExecError ? this.translateError(error) : error;
    }
  }

  private translateError(error: ExecError): unknown {
    if (/ended by SIGKILL/.test(error.message)) {
      return new RyokanError(
        'state',
        msg('storage.cephSilent')`storage '${this.storage}' is offline: the Ceph cluster does not respond`,
        { cause: error },
      );
    }
    if (/has watchers|image still has|is busy/i.test(error.stderr)) {
      return imageInUseError(error);
    }
    return error;
  }
}

class CephSnapshots implements FlatSnapshots {
  constructor(private readonly pool: CephPool) {}

  async list(file: string): Promise<string[]> {
    return (await this.pool.allSnapshots(file)).filter((name) => name !== baseSnapshot);
  }

  async create(file: string, snapshot: string): Promise<void> {
    await this.pool.rbd(['snap', 'create', '--no-progress', this.nameOf(file, snapshot)]);
  }

  async delete(file: string, snapshot: string): Promise<void> {
    await this.pool.rbd(['snap', 'rm', '--no-progress', this.nameOf(file, snapshot)]);
  }

  async rollback(file: string, snapshot: string): Promise<void> {
    await this.pool.rbd(['snap', 'rollback', '--no-progress', this.nameOf(file, snapshot)]);
  }

  async source(file: string, snapshot: string): Promise<QemuBlockSource> {
    const source = this.pool.source(file);
    if (source.driver === 'rbd') return { ...source, snapshot };
    await this.pool.prepare(`${file}@${snapshot}`);
    return { ...source, filename: `${String(source.filename)}@${snapshot}` };
  }

  async sealBase(file: string): Promise<void> {
    await this.create(file, baseSnapshot);
    await this.pool.rbd(['snap', 'protect', this.nameOf(file, baseSnapshot)]);
  }

  clone(base: string, snapshot = baseSnapshot, to: string): Promise<boolean> {
    return this.pool.make(['clone', this.nameOf(base, snapshot), this.pool.nameOf(to)]);
  }

  private nameOf(file: string, snapshot: string): string {
    return `${this.pool.nameOf(file)}@${snapshot}`;
  }
}
