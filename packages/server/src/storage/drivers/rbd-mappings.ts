/**
 * Maps Ceph images as block devices with the kernel client. The links in /dev/rbd do not name the cluster, so two
 * clusters with the same pool and image names would share them. Mappings are therefore found in sysfs,
 * and linked under the same paths as in Proxmox VE.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readlink, rename, rm, symlink } from 'node:fs/promises';
import { constants } from 'node:os';
import { dirname, join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { makePublicFolders } from '../../host/files.ts';
import { ExecError, run } from '../../host/process/exec.ts';
import { deadline } from '../../util/deadline.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { installGuestDiskRules, isUdevRunning } from '../tools/guest-disk-rules.ts';
import { type Mapping, type MappingTarget, readMappings } from '../tools/rbd-sysfs.ts';
import { grantDeviceToGuestUser } from './device.ts';
import type { ImageClients } from './rbd-clients.ts';

export interface MappedPool {
  readonly pool: string;
  readonly namespace: string;
  readonly clients: ImageClients;
  rbd(args: readonly string[]): Promise<string>;
  /** Queries the cluster for its fsid. */
  clusterId(): Promise<string>;
}

/** After an outage, the kernel pauses for up to 15 s before it reconnects (MAX_DELAY_INTERVAL in libceph). */
const reconnectTimeout = deadline(30_000, 'load');

const commonOptions = [
  // A fence blocklists a whole client, so each image needs its own.
  'noshare',
  // Windows lets several reads share a dummy page, which would fail the checksums of Ceph's messages.
  'rxbounce',
];

export class MappingRefusedError extends RyokanError {
  constructor(name: string, cause: ExecError) {
    super(
      'failed',
      msg`[storage.notMapped] the kernel cannot map the Ceph image '${name}'. Check 'dmesg'. The cause: ${textOf(cause)}`,
      { cause },
    );
  }
}

/** `rbd map` exits with the kernel's errno. These report an outage or a shortage, not something that the kernel lacks. */
const transientCodes: readonly number[] = (
  [
    'EINTR',
    'EAGAIN',
    'ENOMEM',
    'ENETUNREACH',
    'ENOTCONN',
    'ETIMEDOUT',
    'ECONNREFUSED',
    'EHOSTUNREACH',
  ] as const
).map((name) => constants.errno[name]);

/** The code is -1 after our own timeout or a signal. */
const isRefusal = ({ code }: ExecError): boolean => code > 0 && !transientCodes.includes(code);

const isRecordable = ({ hasOwnClient, snapshotId }: Mapping): boolean =>
  hasOwnClient && snapshotId === undefined;

export class KernelMappings {
  private clusterId: string | undefined;

  constructor(
    private readonly ceph: MappedPool,
    /** Directory that contains `sys` and `dev`. */
    private readonly root = '/',
  ) {}

  /** Returns false if the kernel has no client, or if `rbd map` would wait in vain for the events of udev. */
  async isAvailable(): Promise<boolean> {
    const networkOf = (pid: string) => readlink(`/proc/${pid}/ns/net`).catch(() => undefined);
    const [own, first] = [await networkOf('self'), await networkOf('1')];
    if (!isUdevRunning(this.root) || own !== (first ?? own)) return false;
    const isLoaded = () => existsSync(join(this.root, 'sys/bus/rbd'));
    if (!isLoaded()) await run('modprobe', ['rbd']).catch(() => {});
    return isLoaded();
  }

  /** Must be called before `path`. */
  async identifyCluster(): Promise<void> {
    this.clusterId ??= await this.ceph.clusterId();
  }

  path(name: string): string {
    if (this.clusterId === undefined) throw new Error('the Ceph storage has not been activated');
    return join(this.root, 'dev/rbd-pve', this.clusterId, this.specOf(name));
  }

  /**
   * Maps the target unless it is mapped, and points its link to the device. A fence finds every linked mapping.
   * Rejects with MappingRefusedError if the kernel cannot use the image or the cluster.
   */
  async map(target: MappingTarget, options: readonly string[] = []): Promise<void> {
    const { name, imageId, snapshotId } = target;
    // A mapping keeps its name when another node renames the image and creates a new one with that name.
    const find = async () =>
      (await this.mappings((other) => other === name)).find(
        (mapping) => mapping.imageId === imageId && mapping.snapshotId === snapshotId,
      );
    const link = this.path(name);
    const present = await find();
    if (!present || !(await this.keepIfConnected(present))) {
      await rm(link, { force: true });
      await installGuestDiskRules(this.root);
      await this.ceph
        .rbd(['map', this.specOf(name), '--options', [...commonOptions, ...options].join(',')])
        .catch((error: unknown) => {
          throw error instanceof ExecError && isRefusal(error) ? new MappingRefusedError(name, error) : error;
        });
    }
    const mapping = await find();
    if (!mapping) {
      throw new RyokanError(
        'state',
        msg`[storage.noDevice] the device ${this.path(name)} did not appear. Check 'dmesg' and 'systemctl status systemd-udevd'`,
      );
    }
    if (isRecordable(mapping) && (await readlink(link).catch(() => '')) !== mapping.device)
      await this.ceph.clients.record(mapping, mapping.address);
    const staged = `${link}.${randomBytes(4).toString('hex')}`;
    await makePublicFolders(dirname(link));
    await symlink(mapping.device, staged);
    await rename(staged, link);
    await grantDeviceToGuestUser(link);
  }

  /**
   * Returns true if the mapping has a watch, and otherwise unmaps it. A mapping that another node has fenced remains in
   * the kernel and fails all I/O. An open one cannot be unmapped, but may only have lost its watch in an outage.
   */
  private async keepIfConnected(mapping: Mapping): Promise<boolean> {
    // Snapshots have no watch.
    if (mapping.snapshotId !== undefined) return true;
    const isConnected = async () =>
      (await this.ceph.clients.watchers(mapping.name)).some(({ address }) => address === mapping.address);
    if (await isConnected()) return true;
    try {
      await this.unmapDevice(mapping);
      return false;
    } catch (error) {
      const timeoutMs = reconnectTimeout.ms();
      if (await waitUntil(isConnected, { intervalMs: 1000, timeoutMs })) return true;
      throw error;
    }
  }

  private async unmapDevice(mapping: Mapping): Promise<void> {
    await this.ceph.rbd(['unmap', mapping.device]);
    // The next image to be mapped gets the same device number.
    await rm(this.path(mapping.name), { force: true });
    if (isRecordable(mapping)) await this.ceph.clients.forget(mapping, mapping.address);
  }

  /**
   * Unmaps the images and snapshots whose names match. The kernel refuses to unmap an open device. In that case,
   * the others are still unmapped and the function rejects at the end.
   */
  async unmap(matches: (name: string) => boolean): Promise<void> {
    const errors: unknown[] = [];
    for (const mapping of await this.mappings(matches))
      await this.unmapDevice(mapping).catch((error: unknown) => errors.push(error));
    if (errors.length > 0) throw errors[0];
  }

  /** Returns the devices to which this node has mapped an image. */
  async devicesOf(name: string): Promise<string[]> {
    return (await this.mappings((other) => other === name)).map(({ device }) => device);
  }

  /** Returns the addresses of the clients through which this node has mapped an image. */
  async addressesOf(name: string): Promise<string[]> {
    return (await this.mappings((other) => other === name)).map(({ address }) => address);
  }

  /** Returns the matching mappings of this pool. Contacts the cluster only if there are candidates. */
  private async mappings(matches: (name: string) => boolean): Promise<Mapping[]> {
    const found = (await readMappings(this.root, matches)).filter(
      ({ spec, name }) => spec === this.specOf(name),
    );
    if (found.length > 0) await this.identifyCluster();
    return found.filter(({ clusterId }) => clusterId === this.clusterId);
  }

  private specOf(name: string): string {
    return join(this.ceph.pool, this.ceph.namespace, name);
  }
}
