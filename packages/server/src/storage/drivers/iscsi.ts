/**
 * Driver for the `iscsi` storage type. It logs the node in to a target, whose LUNs then appear as local block
 * devices. A guest can use a LUN as a disk, or a LUN can hold the volume group of an `lvm` storage.
 */
import { readdir, readFile, readlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { ExecError, run } from '../../host/process/exec.ts';
import { runTool } from '../../host/process/tools.ts';
import type { QemuBlockSource, StorageConfig, StorageDriver } from '../driver.ts';
import { grantDeviceToGuestUser } from './device.ts';
import { createLunDriver, type Lun, type LunBackend } from './luns.ts';

export const createIscsiDriver = (config: StorageConfig): StorageDriver =>
  createLunDriver(config, new IscsiTarget(config));

const commandTimeoutMs = 30_000;
/** Exit code of iscsiadm(8) when there are no sessions, or none for the given record. */
const noSessionExitCode = 21;
const sessions = '/sys/class/iscsi_session';
const stableNames = '/dev/disk/by-id';
const sectorSize = 512;

/** Appends the default iSCSI port to a portal address that has no port. */
export const withPort = (portal: string): string => (/:\d+$/.test(portal) ? portal : `${portal}:3260`);

class IscsiTarget implements LunBackend {
  private readonly portal: string;
  private readonly target: string;

  constructor({ properties }: StorageConfig) {
    this.portal = withPort(properties.portal ?? '');
    this.target = properties.target ?? '';
  }

  async activate(): Promise<void> {
    if (await this.isLoggedIn()) return;
    await this.node('--op', 'new');
    try {
      await this.node('--login');
    } catch (error) {
      // Ignore the error if another process logged in concurrently.
      if (!(error instanceof ExecError) || !(await this.isLoggedIn())) throw error;
    }
    await run('udevadm', ['settle', '--timeout=10']).catch(() => {});
  }

  async deactivate(): Promise<void> {
    if (await this.isLoggedIn()) await this.node('--logout');
  }

  /** Lists the LUNs from sysfs, without contacting the server. */
  async list(): Promise<Lun[]> {
    const names = await namesOfDisks();
    const found = new Map<string, Lun>();
    for (const session of await entries(sessions)) {
      const folder = join(sessions, session);
      if ((await text(join(folder, 'targetname'))) !== this.target) continue;
      for (const disk of await disksBelow(join(folder, 'device'))) {
        const name = names.get(disk.device);
        if (name === undefined) continue;
        const size = Number(await text(join('/sys/class/block', disk.device, 'size'))) * sectorSize;
        // Key by stable name, so that a multipath disk is listed only once.
        found.set(name, { name: `${disk.address}.${name}`, size });
      }
    }
    return [...found.values()];
  }

  async prepare(name: string): Promise<void> {
    await grantDeviceToGuestUser(this.path(name));
  }

  path(name: string): string {
    return join(stableNames, name.replace(/^\d+\.\d+\.\d+\./, ''));
  }

  source(name: string): QemuBlockSource {
    return { driver: 'host_device', filename: this.path(name) };
  }

  private async isLoggedIn(): Promise<boolean> {
    const options = { timeout: commandTimeoutMs, okCodes: [0, noSessionExitCode] };
    const { stdout } = await runTool('iscsiadm', ['--mode', 'session'], options);
    return stdout.split('\n').some((line) => line.split(/\s+/).includes(this.target));
  }

  private async node(...action: readonly string[]): Promise<void> {
    const record = ['--mode', 'node', '--targetname', this.target, '--portal', this.portal];
    await runTool('iscsiadm', [...record, ...action], { timeout: commandTimeoutMs });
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
async function namesOfDisks(): Promise<Map<string, string>> {
  const names = new Map<string, string>();
  for (const name of (await entries(stableNames)).sort()) {
    if (!/^(scsi|dm-uuid-mpath)-/.test(name) || /-part\d+$/.test(name)) continue;
    names.set(basename(await readlink(join(stableNames, name)).catch(() => '')), name);
  }
  return names;
}
