/** What a node remembers about the file system of a folder storage, and the marker file that identifies it. */
import { randomUUID } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  ensureDir,
  errorCode,
  readDirOrEmpty,
  readTextIfPresent,
  syncFolder,
  writeFileAtomic,
} from '../../../host/files.ts';

export interface FileSystemRecord {
  /** The storage's path. The record does not apply to a definition with another path. */
  readonly path: string;
  /** The mount points that hold the storage's folders, except for the system disk. Absent until the first use. */
  readonly mounts?: Readonly<Partial<Record<'root' | 'images' | 'backup', string>>>;
  /** Content of the marker file. Absent on the system disk, and where the file cannot be written. */
  readonly marker?: string;
  /** The markers of the disks that the storage has used before. */
  readonly formerMarkers: readonly string[];
}

const recordFile = (stateFolder: string): string => join(stateFolder, 'file-system.json');

export function readRecord(stateFolder: string, path: string): FileSystemRecord | undefined {
  const text = readTextIfPresent(recordFile(stateFolder));
  const record = text ? (JSON.parse(text) as FileSystemRecord) : undefined;
  return record?.path === path ? record : undefined;
}

/** Returns the mount points in the records of all storages. A record outlives the definition of its storage. */
export function recordedMountPoints(statesFolder: string): string[] {
  return readDirOrEmpty(statesFolder).flatMap((storage) => {
    try {
      const text = readTextIfPresent(recordFile(join(statesFolder, storage)));
      return text ? Object.values((JSON.parse(text) as FileSystemRecord).mounts ?? {}) : [];
    } catch {
      // A damaged record keeps its own storage offline, and must not affect the others.
      return [];
    }
  });
}

export async function writeRecord(stateFolder: string, record: FileSystemRecord): Promise<void> {
  await ensureDir(stateFolder);
  await writeFileAtomic(recordFile(stateFolder), `${JSON.stringify(record)}\n`);
}

export const removeRecord = (stateFolder: string): Promise<void> =>
  rm(recordFile(stateFolder), { force: true });

/**
 * A file identifies the file system, because device numbers and names change between boots, shares have no UUID,
 * and a complete copy of the storage on a new disk should count as the storage.
 */
const markerFile = (root: string): string => join(root, '.ryokan-storage');

export async function readMarker(root: string): Promise<string | undefined> {
  try {
    return (await readFile(markerFile(root), 'utf8')).trim() || undefined;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCode(error))) return undefined;
    throw error;
  }
}

/** Returns the marker, which another node may have written first, or undefined on a full or read-only disk. */
export async function createMarker(root: string, storage: string): Promise<string | undefined> {
  try {
    await writeFile(markerFile(root), `${storage} ${randomUUID()}\n`, { flag: 'wx', flush: true });
    await syncFolder(root);
  } catch (error) {
    if (errorCode(error) === 'ENOSPC') await rm(markerFile(root), { force: true });
  }
  return readMarker(root);
}

export const isMarkerOf = (storage: string, marker: string): boolean => marker.startsWith(`${storage} `);
