/**
 * Child process that runs storage driver calls, so that a test can kill it in the middle of a call. See
 * test/support/storage/driver-kills.ts.
 */
import type { StorageDriver } from '../../../packages/server/src/storage/core/driver.ts';
import {
  type StorageType,
  type StorageTypes,
  storageTypes,
} from '../../../packages/server/src/storage/core/registry.ts';
import { createNfsImagesDriver } from '../../../packages/server/src/storage/drivers/network/nfs-images.ts';
import type { DriverDefinition } from '../../support/storage/driver-kills.ts';
import { minimalDriverHost } from '../../support/storage/storage-subject.ts';

const definition = JSON.parse(process.argv[2] ?? '{}') as DriverDefinition;
const { type, properties, secrets, runFolder } = definition;
const config = { storage: 'test', type, properties };
/**
 * Adds `nfs-images` as an explicit type. The registry selects that driver only when the kernel has no NFS
 * client.
 */
const types: StorageTypes = {
  ...storageTypes,
  'nfs-images': { ...(storageTypes.nfs as StorageType), create: createNfsImagesDriver },
};
const driver = types[type]?.create(config, minimalDriverHost(runFolder, secrets)) as StorageDriver;
await driver.activate();

process.on('message', ([method, args]: [keyof StorageDriver, unknown[]]) => {
  process.send?.('begins');
  const work = (driver[method] as (...args: unknown[]) => Promise<unknown>)(...args);
  work.then(
    () => process.send?.('done'),
    (error: unknown) => process.send?.(`failed: ${String(error)}`),
  );
});
process.on('disconnect', () => process.exit());
process.send?.('ready');
