/** Reads records directly from disk images and container trees. */
import { closeSync, openSync, readdirSync, readFileSync, readlinkSync, readSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { WrittenRecord } from '../../support/vm/record-guest.ts';
import type { GuestPlan } from './guests.ts';

const sectorBytes = 512;

export function parseRecordLines(text: string): WrittenRecord[] {
  return [...text.matchAll(/^(\d+) ([0-9a-f]{8})\n/gm)].map(([, number, boot]) => ({
    number: Number(number),
    boot: Number.parseInt(boot ?? '', 16),
  }));
}

/** Returns the records that are not in `file`, which is the raw image of a VM or the /records of a container. */
export function missingRecords<T extends WrittenRecord>(
  { type }: GuestPlan,
  file: string,
  records: readonly T[],
): T[] {
  if (type === 'lxc') {
    const found = parseRecordLines(readFileSync(file, 'utf8'));
    return records.filter(({ number, boot }) => found[number - 1]?.boot !== boot);
  }
  const image = Buffer.alloc(((records.at(-1)?.number ?? 0) + 1) * sectorBytes);
  const descriptor = openSync(file, 'r');
  try {
    readSync(descriptor, image, 0, image.length, 0);
  } finally {
    closeSync(descriptor);
  }
  const field = (number: number, offset: number) => image.readUInt32LE(number * sectorBytes + offset);
  return records.filter(({ number, boot }) => field(number, 4) !== number || field(number, 8) !== boot);
}

/** Returns the files to which the running guest with this process writes its records. */
export function filesInUse({ type }: GuestPlan, pid: number): string[] {
  if (type === 'lxc') return [`/proc/${pid}/root/records`];
  const descriptors = readdirSync(`/proc/${pid}/fd`).map((name) => `/proc/${pid}/fd/${name}`);
  return descriptors.filter((path) => {
    try {
      return readlinkSync(path).endsWith('.raw');
    } catch {
      // The descriptor was closed in the meantime.
      return false;
    }
  });
}

/** Returns every file below `folder` that could hold records of the guest, whatever the volume is called now. */
export function filesBelow({ type }: GuestPlan, folder: string): string[] {
  const holdsRecords = (name: string) =>
    type === 'lxc' ? basename(name) === 'records' : name.endsWith('.raw');
  const walk = (path: string): string[] =>
    readdirSync(path, { withFileTypes: true }).flatMap((entry) => {
      if (entry.isDirectory()) return walk(join(path, entry.name));
      return entry.isFile() && holdsRecords(entry.name) ? [join(path, entry.name)] : [];
    });
  return walk(folder);
}
