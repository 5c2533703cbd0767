/**
 * Drivers that do not come with the product: npm packages in the folder `drivers` of the data folder, named in node.json. They run as part
 * of the node, with all its rights. docs/adding-a-storage-driver.md shows one.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type ErrorCode, messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { allStorageOptions, type StorageTypeFacts } from '@ryokan/api/schema/storage-types.ts';
import { formatImageName, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import type { Logger } from '../host/log.ts';
import { run } from '../host/process/exec.ts';
import type { DriverFactory, DriverHost, StorageConfig, StorageDriver } from './driver.ts';
import { createFlatDriver, type FlatBackend } from './drivers/block-base.ts';
import { freeDiskNumber } from './images/image-names.ts';
import { addStorageType, findStorageType, storageTypes } from './registry.ts';
import { withVolumeRules } from './volumes.ts';

/** What a package gets of the product instead of importing it. */
export interface DriverKit {
  /** An error with a text for people. */
  error(code: ErrorCode, message: string): Error;
  /** Runs a program with an array of arguments; rejects when it fails. */
  readonly run: typeof run;
  readonly parseVolumeName: typeof parseVolumeName;
  readonly formatImageName: typeof formatImageName;
  readonly freeDiskNumber: typeof freeDiskNumber;
  /** Makes a driver of the commands of a backend with flat names, see storage/drivers/block-base.ts. */
  flat(config: StorageConfig, backend: FlatBackend): StorageDriver;
}

/** The default export of a package is a function that gives this. */
export interface ExternalDriver extends Omit<StorageTypeFacts, 'mounts'> {
  /** Type in storage.cfg. */
  readonly type: string;
  create(config: StorageConfig, host: DriverHost): StorageDriver;
}

const kit: DriverKit = {
  error: (code, message) => new RyokanError(code, message),
  run,
  parseVolumeName,
  formatImageName,
  freeDiskNumber,
  flat: createFlatDriver,
};

/** Makes the drivers of these packages known. One that cannot be loaded is told and takes only its own storages away. */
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
  const driver = make(kit);
  const { type, required, options } = driver;
  if (!/^[a-z][a-z0-9]*$/.test(type)) throw new Error(`'${type}' is not a name for a type of storage`);
  if (findStorageType(storageTypes, type))
    throw new Error(`there is a driver for the type '${type}' already`);
  const unknown = [...required, ...options].filter((one) => !Object.hasOwn(allStorageOptions, one));
  if (unknown.length > 0) throw new Error(`storages have no properties ${unknown.join(', ')}`);
  const create: DriverFactory = (config, host) =>
    withVolumeRules(config.storage, driver.create(config, host));
  addStorageType(type, driver, create);
}
