/** Finds out what a LUN holds and who uses it. Other hosts write to a LUN too, so nothing comes from udev's cache. */
import { lstatSync, readlinkSync } from 'node:fs';
import { readDirOrEmpty } from '../../../host/files.ts';
import { run } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deadline } from '../../../util/deadline.ts';
import { isHeldExclusively, readSignatures } from '../disks/read.ts';
import { stackOnLun } from './configured.ts';
import { attribute, devicesOf, displayNameOf, partitionsOf, type SanDevice } from './topology.ts';

const mib = 1024 ** 2;
const timeout = deadline(10_000, 'load');
const partitionTables = ['gpt', 'dos', 'PMBR'];
/** The GPT and MBR partition types of a VMware datastore. */
const vmfsType = /aa31e02a-400f-11db-9590-000c2911d1b8|\b0xfb\b/i;

/** Returns the signatures on a device, `data` for unknown contents, or nothing if it is blank. Rejects on a read error. */
export async function readContents(path: string, size: number): Promise<string[]> {
  const ends = [await isZero(path, 0, 4), await isZero(path, Math.max(0, Math.floor(size / mib) - 1), 1)];
  const found = await readSignatures(path, timeout.ms());
  if (found.some((type) => partitionTables.includes(type))) {
    const args = ['--show', '--output', 'TYPE', '-', path];
    const { stdout } = await run('partx', args, { timeout, okCodes: [0, 1] });
    if (vmfsType.test(stdout)) found.unshift('VMFS');
  }
  return found.length > 0 || ends.every(Boolean) ? found : ['data'];
}

async function isZero(path: string, offsetMib: number, lengthMib: number): Promise<boolean> {
  let result = true;
  const direct = path.startsWith('/dev/') ? ['iflag=direct'] : [];
  await run('dd', [`if=${path}`, ...direct, 'bs=1M', `skip=${offsetMib}`, `count=${lengthMib}`], {
    timeout,
    onData: async (bytes) => {
      result &&= bytes.equals(Buffer.alloc(bytes.length));
    },
  });
  return result;
}

/** Maps kernel names to a program that has the device open for writing. Scanners such as udev only read. */
export function readWriters(): Map<string, string> {
  const writers = new Map<string, string>();
  for (const pid of readDirOrEmpty('/proc').filter((name) => /^\d+$/.test(name))) {
    for (const fd of readDirOrEmpty(`/proc/${pid}/fd`)) {
      try {
        const link = `/proc/${pid}/fd/${fd}`;
        const device = /^\/dev\/((?:sd|dm-|nvme).+)/.exec(readlinkSync(link))?.[1];
        const program = device && lstatSync(link).mode & 0o200 ? attribute('/proc', pid, 'comm') : '';
        if (device && program && program !== 'multipathd') writers.set(device, `${program} (${pid})`);
      } catch {
        // The file was closed.
      }
    }
  }
  return writers;
}

/** Returns a program, a stacked device or a mounted device that uses any path or partition of the LUN on this node. */
export async function localUserOf(lun: SanDevice, writers = readWriters()): Promise<string | undefined> {
  const own = devicesOf(lun).flatMap((device) => [device, ...partitionsOf(device)]);
  for (const device of stackOnLun(lun)) {
    const user = writers.get(device) ?? (own.includes(device) ? undefined : displayNameOf(device));
    if (user !== undefined) return user;
  }
  // A multipath device holds its paths exclusively, and is itself held by its partitions.
  const parts = partitionsOf(lun.device);
  const top =
    lun.multipath === 'map' ? [...parts, ...(parts.length > 0 ? [] : [lun.device])] : devicesOf(lun);
  for (const device of top) if (await isHeldExclusively(`/dev/${device}`)) return `/dev/${device}`;
  return undefined;
}

/** Removes the partitions that the kernel remembers after their table was erased. LVM skips a partitioned disk. */
export async function dropStalePartitions({ device, multipath }: SanDevice): Promise<void> {
  const parts = partitionsOf(device);
  if (parts.length === 0) return;
  if ((await readSignatures(`/dev/${device}`, timeout.ms())).some((type) => type !== 'LVM2_member')) return;
  const options = { timeout };
  if (multipath !== 'map') await run('blockdev', ['--rereadpt', `/dev/${device}`], options);
  else
    for (const part of parts) await runTool('dmsetup', ['remove', '--retry', displayNameOf(part)], options);
}
