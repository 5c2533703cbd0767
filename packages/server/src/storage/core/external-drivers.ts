/**
 * Loads third-party storage drivers. They are npm packages in the `drivers` directory of the data directory
 * and are listed in node.json. They run inside the node's processes with full privileges. See
 * docs/adding-a-storage-driver.md for an example.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type ErrorCode, messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { allStorageOptions, type StorageTypeInfo } from '@ryokan/api/schema/storage-types.ts';
import { formatImageName, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import type { Logger } from '../../host/log.ts';
import { type RunOptions, type RunResult, run } from '../../host/process/exec.ts';
import { createFlatDriver } from '../drivers/block-base.ts';
import type { FlatBackend } from '../drivers/flat-backend.ts';
import { freeDiskNumber } from '../images/image-names.ts';
import type { DriverFactory, DriverHost, StorageConfig, StorageDriver } from './driver.ts';
import { addStorageType, findStorageType, storageTypes } from './registry.ts';
import { withVolumeRules } from './volumes.ts';

/** Driver packages depend on these names, so they must not change when `RunOptions` does. */
export interface DriverRunOptions extends Omit<RunOptions, 'waitForExitOnAbort' | 'ownProcessGroup'> {
  /** See `RunOptions.waitForExitOnAbort`. */
  readonly untilGone?: boolean;
  /** See `RunOptions.ownProcessGroup`. */
  readonly ownGroup?: boolean;
}

/** Helpers passed to a driver package, so that it does not need to import Ryokan. */
export interface DriverKit {
  /** Creates an error with a user-facing message. */
  error(code: ErrorCode, message: string): Error;
  /** Runs a program with the given arguments. Rejects if the program fails. */
  run(program: string, args: readonly string[], options?: DriverRunOptions): Promise<RunResult>;
  readonly parseVolumeName: typeof parseVolumeName;
  readonly formatImageName: typeof formatImageName;
  readonly freeDiskNumber: typeof freeDiskNumber;
  /** Creates a driver from a backend with flat volume names. See storage/drivers/block-base.ts. */
  flat(config: StorageConfig, backend: FlatBackend): StorageDriver;
}

/** Driver description. A package's default export is a function that returns it. */
export interface ExternalDriver extends Omit<StorageTypeInfo, 'mounts'> {
  /** Storage type name in storage.cfg. */
  readonly type: string;
  create(config: StorageConfig, host: DriverHost): StorageDriver;
}

export const driverKit: DriverKit = {
  error: (code, message) => new RyokanError(code, message),
  run: (program, args, { untilGone = false, ownGroup = false, ...options } = {}) =>
    run(program, args, { ...options, waitForExitOnAbort: untilGone, ownProcessGroup: ownGroup }),
  parseVolumeName,
  formatImageName,
  freeDiskNumber,
  flat: createFlatDriver,
};

/**
 * Registers the drivers in the given packages. A package that fails to load is logged, and only its own
 * storages become unavailable.
 */
export async function loadExternalDrivers(
  folder: string,
  packages: readonly string[],
  log: Pick<Logger, 'warn'>,
): Promise<void> {
  for (const name of packages) {
    try {
      await load(folder, name);
    } catch (error) {
      log.warn({ package: name, problem: messageOf(error) }, 'a storage driver cannot be loaded');
    }
  }
}

async function load(folder: string, name: string): Promise<void> {
  const entry = createRequire(join(folder, 'package.json')).resolve(name);
  const { default: make } = (await import(pathToFileURL(entry).href)) as {
    default: (kit: DriverKit) => ExternalDriver;
  };
  const driver = make(driverKit);
  const { type, required, options } = driver;
  if (!/^[a-z][a-z0-9]*$/.test(type)) throw new Error(`'${type}' is not a name for a type of storage`);
  if (findStorageType(storageTypes, type))
    throw new Error(`there is a driver for the type '${type}' already`);
  const unknown = [...required, ...options].filter((option) => !Object.hasOwn(allStorageOptions, option));
  if (unknown.length > 0) throw new Error(`storages have no properties ${unknown.join(', ')}`);
  const create: DriverFactory = (config, host) =>
    withVolumeRules(config.storage, driver.create(config, host));
  addStorageType(type, driver, create);
}
