/** Permission checks for migrations within the cluster. */

import { assertMigrationTarget, checkMigration } from '../../migration/migrate.ts';
import type { MigrationRequest } from '../../migration/request.ts';
import type { Services } from '../../node/services.ts';
import type { Call } from '../handler-table.ts';

/**
 * Throws unless the migration is possible and the caller may allocate space on its target storages.
 * `authorizeOptions` checks the options of one guest type.
 */
export async function authorizeMigration(
  services: Services,
  call: Call,
  request: MigrationRequest,
  authorizeOptions?: () => void,
): Promise<void> {
  const authorizeStorages = (storages: Iterable<string>) => {
    for (const storage of storages) call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
  };
  // Check permissions on the requested storages first, because errors from planning the migration reveal
  // details about those storages.
  authorizeStorages(request.storages.values());
  assertMigrationTarget(services, request.target);
  authorizeOptions?.();
  authorizeStorages(await checkMigration(services, request));
}
