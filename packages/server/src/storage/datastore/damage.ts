/**
 * Distinguishes proven damage from a failed read. A failed read does not show whether the stored data is
 * intact.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { errorCode } from '../../host/files.ts';

/** Error for proven damage. The storage responded, but the data fails its checksum or does not exist. */
export class DamageError extends RyokanError {
  constructor(message: Text) {
    super('failed', message);
  }
}

export const missingChunk = (digest: string): DamageError =>
  new DamageError(
    msg`[backup.chunkMissing] the chunk '${digest}' of the datastore is missing. Restore another backup`,
  );

export const corruptChunk = (digest: string): DamageError =>
  new DamageError(
    msg`[backup.chunkDamaged] the chunk '${digest}' of the datastore is damaged. Restore another backup`,
  );

export const vanishedChunk = (digest: string): RyokanError =>
  new RyokanError(
    'failed',
    msg`[backup.chunkVanished] the chunk '${digest}' disappeared from the storage while this backup was using it. Run the backup again`,
  );

/** Names the file, because garbage collection cannot continue until the user removes its backup. */
export const unusableIndex = (path: string): DamageError =>
  new DamageError(
    msg`[backup.indexBlocksCollection] the index '${path}' is damaged, so it is unknown which chunks are in use. Remove that backup`,
  );

/** Directory of a datastore with one entry per chunk that a verification found corrupt or missing. */
export const damagedFolder = '.damaged';

/** For `catch`: returns undefined for proven damage and rethrows every other error. */
export function unlessDamaged(error: unknown): undefined {
  if (error instanceof DamageError) return undefined;
  throw error;
}

/** For `catch`: returns undefined if the file does not exist and rethrows every other error. */
export function ignoreMissing(error: unknown): undefined {
  if (errorCode(error) === 'ENOENT') return undefined;
  throw error;
}
