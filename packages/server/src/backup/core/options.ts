/**
 * Resolves the options of a backup. Missing options fall back to the storage's retention settings and then to
 * the defaults.
 */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import type { Retention } from '@ryokan/api/retention.ts';
import { Fleecing, Performance } from '@ryokan/api/schema/backup-options.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { PruneBackups } from '@ryokan/api/schema/storage-options.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import type { Compression } from './compress.ts';
import type { RunOptions } from './node-defaults.ts';
import { assertValidNotesTemplate } from './notes.ts';
import type { BackupOrigin } from './origin.ts';

export type BackupMode = 'snapshot' | 'suspend' | 'stop';

/** Where a run sends its backups: to a storage, to the folder of `--dumpdir`, or to the FIFO behind `--stdout`. */
export type DestinationAddress =
  | { readonly kind: 'storage'; readonly storage: string }
  | { readonly kind: 'folder' | 'pipe'; readonly path: string };

export interface BackupSettings {
  readonly destination: DestinationAddress;
  readonly mode: BackupMode;
  readonly compression: Compression;
  /** Number of zstd threads, or 0 for half of the CPUs. */
  readonly threads: number;
  readonly ionice: number;
  /** Number of concurrent reads from a VM disk. */
  readonly workers: number;
  /** Rate limit in bytes per second, or undefined for no limit. */
  readonly rate: number | undefined;
  /** Timeout in minutes, like `stopWait`. */
  readonly lockWait: number;
  readonly stopWait: number;
  readonly notes: string | undefined;
  readonly protected: boolean;
  readonly retention: Retention;
  readonly remove: boolean;
  readonly origin: BackupOrigin;
  /** The job that runs or that the run follows. The default job deduplicates, and has a larger space reserve. */
  readonly policyJob?: string | undefined;
  /** See `RunOptions`. */
  readonly offlineStorage?: string | undefined;
  /** Patterns of container files to leave out. */
  readonly exclude: readonly string[];
  /** Whether to also exclude a container's temporary files. */
  readonly usesStandardExcludes: boolean;
  /** Whether to skip reading container files that have not changed. */
  readonly findsChanges: boolean;
  readonly script: string | undefined;
  /** Directory for temporary copies of containers. */
  readonly tmpdir: string | undefined;
  /**
   * Storage for the fleecing images, which hold the blocks that a VM overwrites during the backup. Defaults
   * to the storage of the VM's disks.
   */
  readonly scratch: string | undefined;
  /** False if no fleecing images may be created. */
  readonly fleecing: boolean;
  /** Whether encrypted disks may be stored without encryption. */
  readonly decrypts: boolean;
}

/** Defaults for the options that a request omits. */
export const defaultOptions = {
  mode: 'snapshot',
  compress: 'zstd',
  storage: 'local',
  zstd: 0,
  ionice: 7,
  lockwait: 180,
  stopwait: 10,
  bwlimit: 0,
} as const;

/** Each worker keeps 1 MiB of reads in flight. More would delay the guest's own requests. */
const defaultWorkers = 6;
/** Each worker uses about 10 MB of memory. */
const maxWorkers = 16;

const compressionNames: Readonly<Record<string, Compression>> = {
  '0': 'none',
  '1': 'lzo',
  gzip: 'gzip',
  lzo: 'lzo',
  zstd: 'zstd',
};

export function destinationAddress({ storage, dumpdir, pipe }: RunOptions): DestinationAddress {
  if (pipe !== undefined) return { kind: 'pipe', path: pipe };
  if (dumpdir !== undefined) return { kind: 'folder', path: resolve(dumpdir) };
  return { kind: 'storage', storage: storage ?? defaultOptions.storage };
}

/** Throws if the options name several destinations, or one that does not support the other options. */
export function assertValidDestination(options: RunOptions): void {
  const { storage, dumpdir, pipe } = options;
  if (dumpdir !== undefined && !dumpdir.startsWith('/'))
    throw new ParameterError({ dumpdir: msg`[backup.relativeDumpdir] specify an absolute path` });
  if (destinationAddress(options).kind === 'storage') return;
  const name = pipe === undefined ? 'dumpdir' : 'stdout';
  const conflicts = {
    storage: storage !== undefined,
    dumpdir: pipe !== undefined && dumpdir !== undefined,
    'copy-to': options['copy-to'] !== undefined,
    'boot-test': (options['boot-test'] ?? 'off') !== 'off',
    'test-only': options['test-only'],
  };
  const [other] = Object.entries(conflicts).find(([, isSet]) => isSet) ?? [];
  if (other === undefined) return;
  throw new ParameterError({
    [name]: msg`[backup.destinationConflict] cannot use options '${other}' and '${name}' at the same time`,
  });
}

/** Throws if a folder that the options name does not exist on this node. */
export function assertFoldersExist(options: Pick<RunOptions, 'dumpdir' | 'tmpdir'>): void {
  for (const key of ['dumpdir', 'tmpdir'] as const) {
    const path = options[key];
    if (path !== undefined && !statSync(path, { throwIfNoEntry: false })?.isDirectory())
      throw new ParameterError({ [key]: msg`[backup.noTmpdir] this folder does not exist on the node` });
  }
}

/** Implements `RunPlan.settings`. */
export function backupSettings(
  { options, storage }: { options: RunOptions; storage: string | undefined },
  storages: StorageManager,
): BackupSettings {
  const { pipe, bwlimit } = options;
  assertValidDestination(options);
  if (storage !== undefined) storages.assertContentAllowed(storage, 'backup');
  // Notes and protection need a storage. Without one, they can only come from the node's defaults.
  const notes = storage === undefined ? undefined : options['notes-template'];
  if (notes !== undefined) assertValidNotesTemplate(notes);
  // As in Proxmox VE, where `qmrestore -` and `pct restore ID -` read only uncompressed streams.
  const compress = options.compress ?? (pipe === undefined ? defaultOptions.compress : '0');
  const fleecing = options.fleecing === undefined ? {} : parsePropertyString(Fleecing, options.fleecing);
  const performance =
    options.performance === undefined ? {} : parsePropertyString(Performance, options.performance);
  if (fleecing.storage !== undefined) storages.assertContentAllowed(fleecing.storage, 'images');
  const retention = retentionOf(storages, storage, options['prune-backups'], options.fallbackRetention);
  // A folder cannot protect single backups, so none of them may be pruned.
  const remove = (options.remove ?? true) && !(storage === undefined && options.protected);
  const job = options['job-id'];
  return {
    destination: destinationAddress(options),
    mode: options.mode ?? defaultOptions.mode,
    compression: compressionNames[compress] ?? 'zstd',
    threads: options.zstd ?? defaultOptions.zstd,
    ionice: options.ionice ?? defaultOptions.ionice,
    workers: Math.min(performance['max-workers'] ?? defaultWorkers, maxWorkers),
    rate: bwlimit ? bwlimit * 1024 : undefined,
    lockWait: options.lockwait ?? defaultOptions.lockwait,
    stopWait: options.stopwait ?? defaultOptions.stopwait,
    notes,
    protected: storage !== undefined && options.protected === true,
    retention,
    remove,
    policyJob: job ?? options.followedJob,
    offlineStorage: options.offlineStorage,
    origin: {
      job: job ?? options.series,
      storage,
      retention: job !== undefined && remove ? retention : undefined,
    },
    exclude: options['exclude-path'] ?? [],
    usesStandardExcludes: options.stdexcludes !== false,
    findsChanges: !['legacy', 'data'].includes(options['pbs-change-detection-mode'] ?? ''),
    script: options.script,
    tmpdir: options.tmpdir,
    scratch: fleecing.storage,
    fleecing: fleecing.enabled !== false,
    decrypts: options.decrypt === true,
  };
}

/**
 * Returns the requested retention, or else that of the storage, or else `fallback`. If none is set, all backups
 * are kept.
 */
export function retentionOf(
  storages: StorageManager,
  storage: string | undefined,
  requested: string | undefined,
  fallback?: string,
): Retention {
  const text =
    requested ??
    (storage === undefined ? undefined : storages.config(storage).properties['prune-backups']) ??
    fallback;
  return text === undefined ? {} : parseRetention(text);
}

/** Throws if the value of `prune-backups` is invalid. If a stored one combines `keep-all` with counts, all are kept. */
export const parseRetention = (text: string): Retention => parsePropertyString(PruneBackups, text);
