/** Builds the disks and the container template of the self-test. */
import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { run } from '../../host/process/exec.ts';
import { encodeTarHeader, tarEnd, tarPadding } from '../../util/tar.ts';
import { guestProgram } from './guest-program.ts';

const diskBytes = 8 * 1024 ** 2;
const sectorBytes = 512;

export const biosDisk = (): Buffer => Buffer.concat([guestProgram()], diskBytes);

/** Returns a FAT12 file system with an unsigned EFI/BOOT/BOOTX64.EFI, which Secure Boot must reject. */
export function uefiDisk(): Buffer {
  const disk = Buffer.alloc(diskBytes);
  disk.set([0xeb, 0x3c, 0x90]);
  disk.writeUInt16LE(sectorBytes, 11);
  // One sector each for a cluster, the reserved area, the only FAT and the root folder; 256 sectors in all.
  disk.set([1, 1, 0, 1, 16, 0, 0, 1, 0xf8, 1, 0], 13);
  disk.writeUInt16LE(0xaa55, 510);
  // Every file ends with its first cluster.
  disk.set([0xf8, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f], sectorBytes);
  for (const [depth, name] of ['EFI', 'BOOT', 'BOOTX64 EFI'].entries()) {
    const entry = disk.subarray((2 + depth) * sectorBytes);
    entry.write(name.padEnd(11));
    entry.writeUInt16LE(2 + depth, 26);
    if (depth < 2) entry[11] = 0x10;
    else entry.writeUInt32LE(sectorBytes, 28);
  }
  emptyEfiApplication().copy(disk, 5 * sectorBytes);
  return disk;
}

/** Returns PE32+ headers without sections. The firmware ignores a file that does not have them. */
function emptyEfiApplication(): Buffer {
  const file = Buffer.alloc(sectorBytes);
  const start = 0x40;
  file.write('MZ');
  file.writeUInt32LE(start, 0x3c);
  file.write('PE', start);
  const fields = {
    machine: [4, 0x8664],
    sizeOfOptionalHeader: [20, 240],
    magic: [24, 0x20b],
    sizeOfImage: [80, 0x1000],
    sizeOfHeaders: [84, sectorBytes],
    subsystem: [92, 10],
    numberOfRvaAndSizes: [132, 16],
  } as const;
  for (const [offset, value] of Object.values(fields)) file.writeUInt16LE(value, start + offset);
  return file;
}

/**
 * The container reports its success by adding an address to its loopback interface, where the API can see it. The last
 * part is the number of boots that its volume has recorded.
 */
export const containerAddressPrefix = '127.0.42.';

const init = `#!/bin/sh
set -e
[ -e /boots ] || busybox seq 200000 | busybox dd of=/data conv=fsync
busybox seq 200000 | busybox cmp /data -
busybox grep -q MemTotal /proc/meminfo
boots=$(($(busybox cat /boots || echo 0) + 1))
echo $boots | busybox dd of=/boots conv=fsync
busybox ip address add ${containerAddressPrefix}$boots/32 dev lo
exec busybox sleep 2147483647
`;

/** Returns a tar archive with the node's own BusyBox. */
export async function containerTemplate(): Promise<Buffer> {
  const busybox = '/bin/busybox';
  // ldd exits with 1 for the static build.
  const { stdout } = await run('ldd', [busybox], { okCodes: [0, 1] });
  const files = new Map<string, Buffer>([['/sbin/init', Buffer.from(init)]]);
  for (const path of [busybox, ...(stdout.match(/\/\S+/g) ?? [])]) files.set(path, await readFile(path));
  const folders = new Set(['/dev', '/etc', '/proc', '/sys']);
  for (const path of files.keys())
    for (let folder = dirname(path); !folders.has(folder); folder = dirname(folder)) folders.add(folder);
  const mode = 0o755;
  return Buffer.concat([
    ...[...folders].sort().map((path) => encodeTarHeader({ name: `.${path}`, type: '5', mode })),
    ...[...files].flatMap(([path, data]) => [
      encodeTarHeader({ name: path.slice(1), type: '0', mode, size: data.length }),
      data,
      tarPadding(data.length),
    ]),
    encodeTarHeader({ name: 'bin/sh', type: '2', mode, link: 'busybox' }),
    tarEnd,
  ]);
}
