/** Resolves the options of a run, so that permission checks, hooks, records and the run itself agree on them. */

import type { BackupOptions } from '@ryokan/api/schema/backup-options.ts';
import type { StorageManager } from '../../storage/core/manager.ts';
import { joinedExcludes, type RunOptions, readableDefaults, readNodeDefaults } from './node-defaults.ts';
import { type BackupSettings, backupSettings, defaultOptions, destinationAddress } from './options.ts';

export interface RunPlan {
  /** The request, completed by the node's defaults. */
  readonly options: RunOptions;
  /** The storage that receives the backups. Undefined if they go to a folder or a pipe. */
  readonly storage: string | undefined;
  /**
   * Adds the settings of the storages, and throws if an option is invalid. This is a separate step, because a hook
   * script may define the storage in `job-init`.
   */
  settings(storages: StorageManager): BackupSettings;
}

export function planRun(request: RunOptions, defaults = readNodeDefaults().options): RunPlan {
  const options = withNodeDefaults(request, defaults);
  const destination = destinationAddress(options);
  const storage = destination.kind === 'storage' ? destination.storage : undefined;
  return {
    options,
    storage,
    settings: (storages) => backupSettings({ options, storage }, storages),
  };
}

/** Completes a request. A destination in the request replaces that of the defaults, and exclude patterns add up. */
function withNodeDefaults(request: RunOptions, defaults: BackupOptions): RunOptions {
  const { storage, dumpdir, 'prune-backups': fallbackRetention, ...others } = defaults;
  const given: RunOptions = Object.fromEntries(
    Object.entries(request).filter(([, value]) => value !== undefined),
  );
  const hasDestination = (given.storage ?? given.dumpdir ?? given.pipe) !== undefined;
  const destination = storage !== undefined ? { storage } : dumpdir !== undefined ? { dumpdir } : {};
  return {
    ...others,
    ...(hasDestination ? {} : destination),
    ...given,
    ...joinedExcludes(defaults, given),
    fallbackRetention,
  };
}

/** Returns the storage that this node uses for a run that names none. */
export const defaultStorage = (): string => readableDefaults().storage ?? defaultOptions.storage;
