/**
 * Common driver for storages whose volumes are LUNs exported by a server. The LUNs are used as they are. Only
 * the server's administrator can create, resize or remove them.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { QemuBlockSource } from '../core/block-layers.ts';
import type {
  ContentType,
  ImageSource,
  StorageCapabilities,
  StorageConfig,
  StorageDriver,
  StorageStatus,
  VolumeInfo,
} from '../core/driver.ts';
import { withVolumeRules } from '../core/volumes.ts';

export interface Lun {
  /** Volume name. */
  readonly name: string;
  /** Size in bytes. */
  readonly size: number;
  readonly readOnly?: boolean;
  /** All names under which a guest config may refer to the LUN. */
  readonly aliases?: readonly string[];
}

export interface LunBackend {
  activate(): Promise<void>;
  deactivate(): Promise<void>;
  list(): Promise<Lun[]>;
  source(name: string): QemuBlockSource;
  /** Absent if QEMU connects to the LUNs directly. */
  path?(name: string): string;
  prepare?(name: string): Promise<void>;
}

export const createLunDriver = ({ storage, type }: StorageConfig, backend: LunBackend): StorageDriver =>
  withVolumeRules(storage, new LunDriver(storage, type, backend));

class LunDriver implements StorageDriver {
  readonly capabilities: StorageCapabilities;
  readonly prepare?: (name: string) => Promise<void>;

  constructor(
    private readonly storage: string,
    private readonly type: string,
    private readonly backend: LunBackend,
  ) {
    this.capabilities = {
      content: ['images'],
      imageFormats: [],
      flatNames: true,
      localPath: backend.path !== undefined,
      shared: true,
      snapshot: [],
      liveSnapshot: 'storage',
      rollbackToNewestOnly: false,
      linkedClone: [],
      snapshotClone: [],
      independentClones: [],
      resize: false,
      directIo: true,
      // With io_uring, a killed QEMU exits while its writes still wait for a path, and HA would no longer fence them.
      avoidIoUring: backend.path ? 'always' : undefined,
      thin: false,
      incrementalSend: false,
      attributes: [],
    };
    if (backend.prepare) this.prepare = async (name) => backend.prepare?.(this.parse(name));
  }

  activate(): Promise<void> {
    return this.backend.activate();
  }

  deactivate(): Promise<void> {
    return this.backend.deactivate();
  }

  /** Reports all space as used, since no volumes can be allocated. */
  async status(): Promise<StorageStatus> {
    const luns = await this.backend.list();
    const total = luns.reduce((sum, { size }) => sum + size, 0);
    // A single LUN may be write-protected on purpose, for example the export of a snapshot.
    const readOnly = luns.length > 0 && luns.every((lun) => lun.readOnly);
    return { total, used: total, available: 0, active: true, ...(readOnly ? { readOnly } : {}) };
  }

  async list({ content, vmid }: { content?: ContentType; vmid?: number } = {}): Promise<VolumeInfo[]> {
    if (vmid !== undefined || (content !== undefined && content !== 'images')) return [];
    return (await this.backend.list()).map(describe);
  }

  async info(name: string): Promise<VolumeInfo> {
    this.parse(name);
    const lun = (await this.backend.list()).find(
      (candidate) => candidate.name === name || candidate.aliases?.includes(name),
    );
    if (lun) return describe({ ...lun, name });
    throw new RyokanError('not-found', msg`[storage.volumeMissing] volume '${name}' does not exist`);
  }

  path(name: string): string {
    const file = this.parse(name);
    if (this.backend.path) return this.backend.path(file);
    throw new RyokanError(
      'unsupported',
      msg`[storage.noLocalPath] volumes of a storage of type '${this.type}' have no path on the node`,
    );
  }

  blockSource(name: string): QemuBlockSource {
    return this.backend.source(this.parse(name));
  }

  async stagingFolder(): Promise<undefined> {
    return undefined;
  }

  allocate = this.refuse;
  remove = this.refuse;
  resize = this.refuse;
  rename = this.refuse;
  makeBase = this.refuse;
  linkedClone = this.refuse;
  adopt = this.refuse;
  setAttributes = this.refuse;
  snapshotCreate = this.refuse;
  snapshotDelete = this.refuse;
  snapshotRollback = this.refuse;
  snapshotList: () => Promise<string[]> = this.refuse;
  snapshotSource: () => Promise<ImageSource> = this.refuse;

  private async refuse(): Promise<never> {
    throw new RyokanError(
      'unsupported',
      msg`[storage.fixedLuns] storage '${this.storage}': the disks of a SAN are managed on its server`,
    );
  }

  private parse(name: string): string {
    const volume = tryParseVolumeName(name);
    if (volume?.kind === 'lun') return volume.file;
    throw new RyokanError(
      'parameter',
      msg`[storage.flatVolumeName] unable to parse ${this.type} volume name '${name.slice(0, 120)}'`,
    );
  }
}

const describe = ({ name, size }: Lun): VolumeInfo => ({
  name,
  size,
  used: size,
  content: 'images',
  format: 'raw',
});
