/** Decides whether the pool that the manager creates for itself may be lost together with the last OSDs. */
import type { ConfigStore } from '../../config-store/store.ts';
import { parseStorageConfig, storageConfigPath } from '../../storage/core/config/storage-config.ts';
import type { OsdMap } from '../status/ceph-output.ts';
import { dataPools } from '../status/layout.ts';

/** Returns the names of the manager's pools, except those in which a storage may keep the disks of guests. */
export function disposablePools(store: Pick<ConfigStore, 'get'>, map: OsdMap): string[] {
  const used = parseStorageConfig(store.get(storageConfigPath)?.text ?? '')
    .storages.filter(({ type }) => type === 'rbd')
    .flatMap(({ properties }) => [properties.pool, properties['data-pool']]);
  return map.pools
    .filter((pool) => !dataPools(map).includes(pool) && !used.includes(pool.pool_name))
    .map(({ pool_name }) => pool_name);
}
