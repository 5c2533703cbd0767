/**
 * Manages the backups in a directory, using the Proxmox Backup Server layout. Each backup is a subdirectory
 * such as `vm/100/2026-01-31T23:59:59Z/` that holds the config blob, one index per disk and the manifest.
 */

import type { Dirent } from 'node:fs';
import { readdir, readFile, rename, rm, rmdir, stat, utimes, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { writeFileAtomic } from '../../host/files.ts';
import { ChunkStore, datastoreOwner } from './chunk-store.ts';
import { ignoreMissing } from './damage.ts';
import { activityOf, expiredHeartbeat, heartbeatFile } from './heartbeat.ts';
import { sha256 } from './index-file.ts';
import {
  decodeManifest,
  encodeManifest,
  lostDataField,
  type Manifest,
  manifestFile,
  type SnapshotType,
} from './manifest.ts';

export const protectedFile = '.protected';

/** The log is added to a finished backup, so it proves that a backup without a manifest has had one. */
export const logFile = 'client.log.blob';

export interface SnapshotInfo {
  /** Backup name, such as `vm/100/2026-01-31T23:59:59Z`. */
  readonly name: string;
  readonly type: SnapshotType;
  readonly vmid: number;
  /** Seconds since the epoch. */
  readonly time: number;
  /** Size of the backed-up data in bytes. */
  readonly size: number;
  readonly notes?: string;
  readonly protected: boolean;
  /** Result of the last verification. Also `failed` while the storage lacks data of the backup. */
  readonly verified?: 'ok' | 'failed';
  /** Fingerprint of the encryption key, if the backup is encrypted. */
  readonly encrypted?: string;
  /** Time before which the backup cannot be removed, in seconds since the epoch. */
  readonly immutableUntil?: number;
  /** Why the manifest cannot be read. If set, only the fields derived from the name are reliable. */
  readonly unreadable?: string;
  /** See `VolumeInfo.version`. */
  readonly version?: string;
}

/** Formats a timestamp for a backup name, such as `2026-01-31T23:59:59Z`. */
export const snapshotTime = (seconds: number): string =>
  new Date(seconds * 1000).toISOString().replace(/\.\d+Z$/, 'Z');

/** Moves the time of a new backup ahead until its name is not taken, not even by an unfinished backup. */
export function withFreeName<Request extends Pick<SnapshotInfo, 'type' | 'vmid' | 'time'>>(
  request: Request,
  taken: { has(name: string): boolean },
): Request {
  let { time } = request;
  while (taken.has(`${request.type}/${request.vmid}/${snapshotTime(time)}`)) time++;
  return { ...request, time };
}

const immutableField = 'ryokan-immutable-until';

/** Returns the manifest field that makes a new backup immutable for the given number of days. */
export const immutableFor = (days: number): Readonly<Record<string, unknown>> => ({
  [immutableField]: Math.floor(Date.now() / 1000) + days * 86_400,
});

const namePattern = /^(vm|ct)\/([1-9]\d{2,8})\/(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)$/;

/** Parses a backup name into type, VMID and time. Returns undefined if the name is invalid. */
export function parseSnapshotName(name: string): Pick<SnapshotInfo, 'type' | 'vmid' | 'time'> | undefined {
  const [, type, id, time = ''] = namePattern.exec(name) ?? [];
  if (type === undefined) return undefined;
  return { type: type as SnapshotType, vmid: Number(id), time: Math.floor(Date.parse(time) / 1000) };
}

/** Reads the manifest in a backup directory. Rejects with 'ENOENT' if it does not exist. */
export async function readManifest(folder: string): Promise<Manifest> {
  return decodeManifest(await readFile(join(folder, manifestFile)));
}

/** Updates unsigned manifest fields, such as the notes or the verification result. */
export async function changeManifest(
  folder: string,
  changes: Readonly<Record<string, unknown>>,
): Promise<void> {
  const manifest = await readManifest(folder);
  await writeManifest(folder, { ...manifest, unprotected: { ...manifest.unprotected, ...changes } });
}

export async function writeManifest(folder: string, manifest: Manifest): Promise<void> {
  await writeFileAtomic(join(folder, manifestFile), await encodeManifest(manifest), {
    owner: datastoreOwner,
  });
}

/**
 * Returns undefined if the backup is unfinished. Rejects on a read error, so that a backup whose protection is
 * unknown cannot be removed.
 */
export async function snapshotInfo(root: string, name: string): Promise<SnapshotInfo | undefined> {
  const parts = parseSnapshotName(name);
  if (!parts) return undefined;
  const folder = join(root, name);
  const blob = await readFile(join(folder, manifestFile)).catch(ignoreMissing);
  const statOf = (file: string) => stat(join(folder, file)).catch(ignoreMissing);
  const isProtected = (await statOf(protectedFile)) !== undefined;
  if (blob) return { ...parts, name, ...(await infoFromBlob(blob)), protected: isProtected };
  const modifiedMs = (await statOf('.'))?.mtimeMs;
  if (modifiedMs === undefined) return undefined;
  return withoutManifest(name, {
    hasHeartbeat: (await statOf(heartbeatFile)) !== undefined,
    isProtected,
    modifiedMs: (await statOf(logFile)) ? 0 : modifiedMs,
  });
}

/**
 * Garbage collection never discards an inactive (heartbeat.ts) or protected backup, so it is listed for the user to remove. Returns
 * undefined for a backup that may be running.
 */
export function withoutManifest(
  name: string,
  facts: { readonly hasHeartbeat: boolean; readonly isProtected: boolean; readonly modifiedMs: number },
): SnapshotInfo | undefined {
  const isInactive = !facts.hasHeartbeat && activityOf(undefined, facts.modifiedMs) === 'inactive';
  const info = isInactive || facts.isProtected ? unreadableSnapshot(name, 'it has no manifest') : undefined;
  return info && { ...info, protected: facts.isProtected };
}

/** A corrupt manifest is reported as unreadable, so that the user can see the backup and remove it. */
export const infoFromBlob = (
  blob: Buffer,
): Promise<ReturnType<typeof infoFrom> & Pick<SnapshotInfo, 'unreadable'>> =>
  decodeManifest(blob)
    .then(infoFrom)
    .catch((error: unknown) => ({ size: 0, unreadable: messageOf(error) }));

/** Returns the list entry for a backup that could not be read, so that it hides neither itself nor the others. */
export function unreadableSnapshot(name: string, error: unknown): SnapshotInfo | undefined {
  const parts = parseSnapshotName(name);
  return parts && { ...parts, name, size: 0, protected: false, unreadable: messageOf(error) };
}

export function infoFrom(
  manifest: Manifest,
): Pick<SnapshotInfo, 'size' | 'notes' | 'verified' | 'encrypted' | 'immutableUntil' | 'version'> {
  const metadata = (manifest.unprotected ?? {}) as {
    notes?: string;
    verify_state?: { state?: 'ok' | 'failed' };
    'key-fingerprint'?: string;
    [immutableField]?: number;
  };
  const isEncrypted = manifest.files.some((file) => file['crypt-mode'] === 'encrypt');
  return {
    size: manifest.files.reduce((sum, { size }) => sum + size, 0),
    version: sha256(Buffer.from(JSON.stringify(manifest.files))).toString('base64', 0, 12),
    ...(metadata.notes ? { notes: metadata.notes } : {}),
    ...(metadata.verify_state?.state ? { verified: metadata.verify_state.state } : {}),
    ...(manifest.unprotected?.[lostDataField] === true ? { verified: 'failed' } : {}),
    ...(metadata[immutableField] ? { immutableUntil: metadata[immutableField] } : {}),
    ...(isEncrypted ? { encrypted: metadata['key-fingerprint'] ?? '1' } : {}),
  };
}

/** Lists finished and unreadable backups, optionally only those of one guest. */
export async function listSnapshots(root: string, vmid?: number): Promise<SnapshotInfo[]> {
  const found: SnapshotInfo[] = [];
  // The times of the backups in an unreadable directory are unknown, so one entry stands for all of them.
  const onUnreadable = (group: string, error: unknown) => {
    const info = unreadableSnapshot(`${group}/${snapshotTime(0)}`, error);
    if (info) found.push(info);
    return [];
  };
  for (const name of await snapshotFolders(root, vmid, onUnreadable)) {
    const info = await snapshotInfo(root, name).catch((error: unknown) => unreadableSnapshot(name, error));
    if (info) found.push(info);
  }
  return found;
}

/** Returns the names of all backups, including unfinished ones. By default, rejects if a directory is unreadable. */
export async function snapshotFolders(...query: Parameters<typeof groupEntries>): Promise<string[]> {
  return (await groupEntries(...query)).filter((name) => namePattern.test(name));
}

/** Like `snapshotFolders`, but includes the directories of a guest that are not named like a backup. */
export async function groupEntries(
  root: string,
  vmid?: number,
  onUnreadable = (_group: string, error: unknown): string[] | Promise<never> => Promise.reject(error),
): Promise<string[]> {
  const names: string[] = [];
  for (const type of ['vm', 'ct']) {
    const ids = vmid === undefined ? await foldersIn(join(root, type)) : [String(vmid)];
    for (const group of ids.map((id) => `${type}/${id}`)) {
      const times = await foldersIn(join(root, group)).catch((error: unknown) => onUnreadable(group, error));
      for (const time of times) names.push(`${group}/${time}`);
    }
  }
  return names.sort();
}

/** Reads at most `limit` directories of guests, each of which is assumed to hold a backup. */
export async function hasMoreSnapshotsThan(root: string, limit: number): Promise<boolean> {
  const groups: string[] = [];
  for (const type of ['vm', 'ct'])
    for (const id of await foldersIn(join(root, type))) groups.push(join(root, type, id));
  let count = groups.length;
  for (const group of groups) {
    if (count > limit) break;
    count += (await foldersIn(group)).length - 1;
  }
  return count > limit;
}

/** Removes a backup and requests garbage collection of its chunks. Needs no free space. */
export async function removeSnapshot(root: string, name: string): Promise<void> {
  const folder = join(root, name);
  const store = new ChunkStore(root);
  await markAsAbandoned(folder);
  // Remove the manifest before the other files, so that an interrupted removal never leaves something that looks
  // like a valid backup.
  await rm(join(folder, manifestFile), { force: true });
  for (const file of (await readdir(folder).catch(ignoreMissing)) ?? [])
    if (file !== heartbeatFile) await rm(join(folder, file), { recursive: true, force: true });
  // A collection that consumed an earlier request would still have found the indexes.
  const isRequested = await store.requestGarbageCollection();
  await rm(folder, { recursive: true, force: true });
  const group = dirname(folder);
  if ((await readdir(group).catch(() => ['?'])).every((entry) => entry === 'owner')) {
    await rm(join(group, 'owner'), { force: true });
    await rmdir(group).catch(() => {});
  }
  if (!isRequested) await store.requestGarbageCollection();
}

/**
 * Keeps an interrupted removal from looking like a running backup of another program, which would block garbage
 * collection for days. Never rejects, because the removal works without it.
 */
async function markAsAbandoned(folder: string): Promise<void> {
  const heartbeat = join(folder, heartbeatFile);
  await writeFile(heartbeat, expiredHeartbeat).catch(async () => {
    // On a full disk, an existing file becomes the heartbeat, and its modification time replaces the content.
    await rename(join(folder, manifestFile), heartbeat).catch(() => {});
    await utimes(heartbeat, 0, 0).catch(() => {});
  });
}

/** Only a finished backup can be protected, so one that has lost its manifest is neither running nor disposable. */
export async function isUnfinished(root: string, name: string): Promise<boolean> {
  const has = (file: string) => stat(join(root, name, file)).catch(ignoreMissing);
  return !(await has(manifestFile)) && !(await has(protectedFile));
}

/** Removes the remains of an interrupted backup. Does nothing if the backup is finished. */
export async function dropUnfinished(root: string, name: string): Promise<void> {
  if (await isUnfinished(root, name)) await removeSnapshot(root, name);
}

export async function protectSnapshot(root: string, name: string, isProtected: boolean): Promise<void> {
  const path = join(root, name, protectedFile);
  if (isProtected) await writeFileAtomic(path, '');
  else await rm(path, { force: true });
}

async function foldersIn(path: string): Promise<string[]> {
  const entries: Dirent[] = (await readdir(path, { withFileTypes: true }).catch(ignoreMissing)) ?? [];
  // The directory of a guest can be a symbolic link, and garbage collection must see the backups that run there.
  const isFolder = (entry: Dirent) =>
    entry.isDirectory() || (entry.isSymbolicLink() && /^\d+$/.test(entry.name));
  return entries.filter(isFolder).map(({ name }) => name);
}
