/** Determines which guest a backup belongs to. Its name only has the VMID, which several guests may have used. */
import { open } from 'node:fs/promises';
import { type GuestIdentity, identityOf } from '../../guests/core/identity.ts';
import { compressionOf } from '../../host/archive-compression.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import { type BackupOrigin, originIn } from '../core/origin.ts';
import { type BackupSource, noConfig, withBackup } from '../core/source.ts';
import { strategyFor } from '../strategies.ts';

/**
 * Reads the identity from the config in a backup. Returns undefined for a file that is not an archive, such as an
 * empty one. Rejects if the config cannot be read.
 */
export function readBackupIdentity(
  storages: Pick<StorageManager, 'driver' | 'path'>,
  volid: string,
  signal: AbortSignal,
): Promise<GuestIdentity | undefined> {
  return withBackup(storages, volid, (source) => identityIn(source, signal));
}

/** Like `readBackupIdentity`, for a backup that is already open. */
export async function identityIn(
  source: BackupSource,
  signal: AbortSignal,
): Promise<GuestIdentity | undefined> {
  return (await provenanceIn(source, signal))?.identity;
}

/** Like `identityIn`, but also returns what has made the backup. */
export async function provenanceIn(
  source: BackupSource,
  signal: AbortSignal,
): Promise<{ readonly identity: GuestIdentity; readonly origin: BackupOrigin | undefined } | undefined> {
  if (typeof source === 'string' && !(await hasArchiveSignature(source))) return undefined;
  const { restorer } = strategyFor(source);
  const text = await restorer.readConfig(source, signal);
  if (text === undefined) throw noConfig();
  return { identity: identityOf(restorer.parseConfig(text)), origin: originIn(text) };
}

async function hasArchiveSignature(path: string): Promise<boolean> {
  const file = await open(path, 'r');
  try {
    if (await compressionOf(file)) return true;
    const { buffer } = await file.read(Buffer.alloc(512), 0, 512, 0);
    return buffer.toString('latin1', 0, 4) === 'VMA\0' || buffer.toString('latin1', 257, 262) === 'ustar';
  } finally {
    await file.close();
  }
}

/**
 * Returns a key that is equal for all backups of one guest. A backup from before the guest had a uid is attributed to
 * the first of the `known` identities that has the same fingerprint.
 */
export function ownerKey({ uid, fingerprint }: GuestIdentity, known: readonly GuestIdentity[]): string {
  return (
    uid ??
    known.find((other) => other.uid !== undefined && other.fingerprint === fingerprint)?.uid ??
    fingerprint
  );
}
