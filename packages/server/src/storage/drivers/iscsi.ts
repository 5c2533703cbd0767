/**
 * Driver for the `iscsi` storage type. It logs the node in to a target, whose LUNs then appear as local block
 * devices. A guest can use a LUN as a disk, or a LUN can hold the volume group of an `lvm` storage.
 */
import { readdirSync, realpathSync } from 'node:fs';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { readTextIfPresent } from '../../host/files.ts';
import type { QemuBlockSource } from '../core/block-layers.ts';
import { isOn } from '../core/config/storage-config.ts';
import type { DriverHost, StorageConfig, StorageDriver } from '../core/driver.ts';
import { restrictAutoActivation } from '../hardware/san/auto-activation.ts';
import { isVolumeOf } from '../hardware/san/configured.ts';
import { IscsiSessions } from '../hardware/san/iscsi-sessions.ts';
import { ensureMap } from '../hardware/san/multipathd.ts';
import { withPort } from '../hardware/san/portals.ts';
import {
  devicesOf,
  holdersOf,
  isOfTarget,
  readSanDevices,
  type SanDevice,
} from '../hardware/san/topology.ts';
import { grantDeviceToGuestUser } from './device.ts';
import { createLunDriver, type Lun, type LunBackend } from './luns.ts';

/** `systemRoot` replaces the directory that contains `sys` and `dev` in tests. */
export const createIscsiDriver = (config: StorageConfig, host: DriverHost, systemRoot = '/'): StorageDriver =>
  createLunDriver(config, new IscsiTarget(config, host, systemRoot));

const sessions = 'sys/class/iscsi_session';
const stableNames = 'dev/disk/by-id';
const blockDevices = 'sys/class/block';
const sectorSize = 512;

class IscsiTarget implements LunBackend {
  private readonly target: string;
  private readonly sessions: IscsiSessions;
  private readonly managesMultipath: boolean;

  constructor(
    { properties }: StorageConfig,
    private readonly host: DriverHost,
    private readonly root: string,
  ) {
    this.target = properties.target ?? '';
    this.managesMultipath = isOn(properties['managed-multipath']);
    this.sessions = new IscsiSessions(this.target, withPort(properties.portal ?? ''), host.runFolder);
  }

  async activate(): Promise<void> {
    await restrictAutoActivation(this.root);
    await this.sessions.connect(!this.hasBusyRegisteredLun());
  }

  /** multipathd uses a new path before it can be registered, and a reserved LUN would reject the guests' writes. */
  private hasBusyRegisteredLun(): boolean {
    return readSanDevices(this.root).some(
      (lun) =>
        isOfTarget(lun, this.target) &&
        this.host.isRegisteredWith?.(lun.wwid) &&
        holdersOf(lun.device, this.root).length > 0,
    );
  }

  deactivate(): Promise<void> {
    return this.sessions.disconnect();
  }

  /** Lists the LUNs from sysfs, without contacting the server. */
  async list(): Promise<Lun[]> {
    const links = await namesOfDisks(join(this.root, stableNames));
    // With several portals, a LUN has one disk per session, and its links point to any of them.
    const devicesByAddress = new Map<string, string[]>();
    for (const session of await entries(join(this.root, sessions))) {
      const folder = join(this.root, sessions, session);
      if ((await text(join(folder, 'targetname'))) !== this.target) continue;
      for (const { address, device } of await disksBelow(join(folder, 'device')))
        devicesByAddress.set(address, [...(devicesByAddress.get(address) ?? []), device]);
    }
    const luns: Lun[] = [];
    const managed = this.managedLuns();
    for (const [address, disks] of devicesByAddress) {
      const multipath = disks.flatMap((disk) => multipathOf(this.root, disk)?.device ?? []);
      const devices = [...new Set([...multipath, ...disks])];
      const names = devices.flatMap((device) => links.get(device) ?? []).map((link) => `${address}.${link}`);
      // A managed LUN has its final name before its multipath device exists.
      const wwid = managed.find((lun) => devicesOf(lun).some((device) => devices.includes(device)))?.wwid;
      const name = wwid === undefined ? names.sort().at(-1) : `${address}.dm-uuid-mpath-${wwid}`;
      if (name === undefined) continue;
      const attribute = (file: string) => text(join(this.root, blockDevices, devices[0] ?? '', file));
      const size = Number(await attribute('size')) * sectorSize;
      luns.push({ name, size, readOnly: (await attribute('ro')) === '1', aliases: names });
    }
    return luns;
  }

  private managedLuns(): SanDevice[] {
    return this.managesMultipath
      ? readSanDevices(this.root).filter((lun) => isOfTarget(lun, this.target))
      : [];
  }

  async prepare(name: string): Promise<void> {
    const managed = this.managedLuns().find((lun) => isVolumeOf(lun, `:${name}`, this.root));
    if (managed) await ensureMap(managed.wwid);
    await grantDeviceToGuestUser(this.path(name));
  }

  /** Returns the multipath device if there is one. A single path does not fail over, and may be held exclusively. */
  path(name: string): string {
    const link = join(this.root, stableNames, name.replace(/^\d+\.\d+\.\d+\./, ''));
    const multipath = multipathOf(this.root, link);
    return multipath ? join(this.root, stableNames, `dm-uuid-${multipath.uuid}`) : link;
  }

  source(name: string): QemuBlockSource {
    return { driver: 'host_device', filename: this.path(name) };
  }
}

/** Returns the multipath device above a disk, given as a kernel name or a link. Reads only /dev and sysfs. */
function multipathOf(
  root: string,
  disk: string,
): { readonly device: string; readonly uuid: string } | undefined {
  try {
    const name = disk.startsWith('/') ? basename(realpathSync(disk)) : disk;
    return readdirSync(join(root, blockDevices, name, 'holders'))
      .map((device) => ({
        device,
        uuid: readTextIfPresent(join(root, blockDevices, device, 'dm/uuid'))?.trim() ?? '',
      }))
      .find(({ uuid }) => uuid.startsWith('mpath-'));
  } catch {
    // The disk does not exist.
    return undefined;
  }
}

const entries = (folder: string): Promise<string[]> => readdir(folder).catch(() => []);
const text = async (path: string): Promise<string> => (await readFile(path, 'utf8').catch(() => '')).trim();

interface ScsiDisk {
  /** SCSI channel, target ID and LUN, such as `0.0.1`. */
  readonly address: string;
  /** Kernel device name, such as `sdb`. */
  readonly device: string;
}

/**
 * Finds the disks under a session's sysfs device directory, at paths such as `target3:0:0/3:0:0:1/block/sdb`.
 */
async function disksBelow(folder: string): Promise<ScsiDisk[]> {
  const disks: ScsiDisk[] = [];
  for (const target of (await entries(folder)).filter((name) => name.startsWith('target'))) {
    for (const unit of (await entries(join(folder, target))).filter((name) => /^\d+(:\d+){3}$/.test(name))) {
      const address = unit.split(':').slice(1).join('.');
      for (const device of await entries(join(folder, target, unit, 'block')))
        disks.push({ address, device });
    }
  }
  return disks;
}

/** Maps kernel device names to by-id names, which are the same on every node and across reboots. */
async function namesOfDisks(folder: string): Promise<Map<string, string[]>> {
  const names = new Map<string, string[]>();
  for (const name of await entries(folder)) {
    if (!/^(scsi|dm-uuid-mpath)-/.test(name) || /-part\d+$/.test(name)) continue;
    const device = basename(await readlink(join(folder, name)).catch(() => ''));
    names.set(device, [...(names.get(device) ?? []), name]);
  }
  return names;
}
