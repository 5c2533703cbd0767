/**
 * The type imports that close a cycle inside a module of the server, as `importer -> imported`. Do not add any: move the
 * type to a file that both sides can import.
 */
export const knownTypeCycles: readonly string[] = [
  'guests/core/config/config-change.ts -> guests/core/driver.ts',
  'guests/core/copy/clone-target.ts -> guests/core/copy/clone.ts',
  'guests/core/copy/volume-copy.ts -> guests/core/driver.ts',
  'guests/core/driver.ts -> guests/core/copy/clone.ts',
  'guests/lxc/setup/login.ts -> guests/lxc/setup/setup.ts',
  'storage/datastore/s3/new-backup.ts -> storage/datastore/s3/bucket-datastore.ts',
];
