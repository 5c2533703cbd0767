/** The options and operations of a bucket that a backup in progress uses. */

import type { BackupIndex } from '../../backup-index/backup-index.ts';
import type { NewBackup } from '../datastore.ts';
import type { DatastoreContext } from '../integrity/suspect-chunks.ts';
import type { OpenedManifest } from '../manifest.ts';
import type { LockWait } from './bucket-lock.ts';
import type { ChunkLookup } from './chunk-lookup.ts';
import type { S3Client } from './client.ts';
import type { IndexCacheOptions } from './index-cache/files.ts';

export interface BucketOptions extends DatastoreContext {
  /** Key prefix such as `ryokan/`, or an empty string. */
  readonly prefix: string;
  readonly immutableDays?: number | undefined;
  /** Client with fewer retries, so that neither an outage nor one failing manifest stalls a listing for minutes. */
  readonly queryClient?: S3Client;
  /** Without it, garbage collection downloads all indexes. */
  readonly indexCache?: IndexCacheOptions | undefined;
  /** Without it, each listing downloads all manifests. */
  readonly backupIndex?: BackupIndex;
  /** Identifies this node to other clusters. See `BucketLockOptions.holderId`. */
  readonly holderId?: string;
  /** Overrides the expiry of the lock in the bucket, for tests. */
  readonly lockExpiryMs?: number;
  /** Runs `work` under the lock of the cluster. See `DriverHost`. */
  exclusive<T>(work: (assertHeld?: () => void) => Promise<T>): Promise<T>;
}

/** Paths are relative to the prefix of the datastore. */
export interface BucketAccess {
  get(path: string): Promise<Buffer | undefined>;
  put(path: string, data: Buffer): Promise<void>;
  delete(path: string): Promise<void>;
  manifest(name: string): Promise<OpenedManifest>;
  chunkLookup(signal?: AbortSignal): ChunkLookup;
  hasChunk(digest: string): Promise<boolean>;
  quarantined(): Promise<string[]>;
  complete(backup: Pick<NewBackup, 'name' | 'uuid'>, manifest: Buffer, wait: LockWait): Promise<void>;
}
