/**
 * Resolves the options of a backup. Missing options fall back to the storage's retention settings and then to
 * the defaults.
 */
import { statSync } from 'node:fs';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { Retention } from '@ryokan/api/retention.ts';
import { type BackupOptions, Fleecing, Performance } from '@ryokan/api/schema/backup-options.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { PruneBackups } from '@ryokan/api/schema/storage-options.ts';
import { msg } from '@ryokan/api/text.ts';
import type { StorageManager } from '../storage/manager.ts';
import type { Compression } from './compress.ts';
import { assertValidNotesTemplate } from './notes.ts';

export type BackupMode = 'snapshot' | 'suspend' | 'stop';

export interface BackupSettings {
  readonly storage: string;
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

/** Enough workers to keep two CPUs busy. */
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

/** Validates the options and applies the defaults. Throws if an option is invalid or unsupported. */
export function backupSettings(options: BackupOptions, storages: StorageManager): BackupSettings {
  const { storage = defaultOptions.storage, 'notes-template': notes, bwlimit } = options;
  if (options.dumpdir !== undefined) {
    const text = msg(
      'backup.noDumpdir',
    )`backups are saved to a storage; add the folder as a storage and specify that one`;
    throw new ParameterError({ dumpdir: text });
  }
  if (options.tmpdir !== undefined && !statSync(options.tmpdir, { throwIfNoEntry: false })?.isDirectory())
    throw new ParameterError({ tmpdir: msg('backup.noTmpdir')`this folder does not exist on the node` });
  storages.assertContentAllowed(storage, 'backup');
  if (notes !== undefined) assertValidNotesTemplate(notes);
  const fleecing = options.fleecing === undefined ? {} : parsePropertyString(Fleecing, options.fleecing);
  const performance =
    options.performance === undefined ? {} : parsePropertyString(Performance, options.performance);
  if (fleecing.storage !== undefined) storages.assertContentAllowed(fleecing.storage, 'images');
  return {
    storage,
    mode: options.mode ?? defaultOptions.mode,
    compression: compressionNames[options.compress ?? defaultOptions.compress] ?? 'zstd',
    threads: options.zstd ?? defaultOptions.zstd,
    ionice: options.ionice ?? defaultOptions.ionice,
    workers: Math.min(performance['max-workers'] ?? defaultWorkers, maxWorkers),
    rate: bwlimit ? bwlimit * 1024 : undefined,
    lockWait: options.lockwait ?? defaultOptions.lockwait,
    stopWait: options.stopwait ?? defaultOptions.stopwait,
    notes,
    protected: options.protected ?? false,
    retention: retentionOf(storages, storage, options['prune-backups']),
    remove: options.remove ?? true,
    exclude: options['exclude-path'] ?? [],
    usesStandardExcludes: options.stdexcludes !== false,
    findsChanges: !['legacy', 'data'].includes(options['pbs-change-detection-mode'] ?? ''),
    script: options.script,
    tmpdir: options.tmpdir,
    scratch: fleecing.storage,
  };
}

/**
 * Returns the requested retention, falling back to the storage's setting. If neither is set, all backups are
 * kept.
 */
export function retentionOf(
  storages: StorageManager,
  storage: string,
  requested: string | undefined,
): Retention {
  const text = requested ?? storages.config(storage).properties['prune-backups'];
  const retention = text === undefined ? {} : parsePropertyString(PruneBackups, text);
  const others = Object.entries(retention).filter(([key, value]) => key !== 'keep-all' && value !== 0);
  if (retention['keep-all'] && others.length > 0) {
    throw new RyokanError(
      'parameter',
      msg('backup.keepAllAlone')`prune-backups: keep-all excludes the other options`,
    );
  }
  return retention;
}
