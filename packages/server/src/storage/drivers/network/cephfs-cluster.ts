/**
 * Records which Ceph cluster a storage has mounted. The mount table does not always show it, and the monitors and the
 * login of a storage can be changed while it is mounted.
 */
import { createHash } from 'node:crypto';
import { dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../../../host/files.ts';
import type { DriverHost, StorageConfig } from '../../core/driver.ts';
import { CephClient } from '../../tools/ceph.ts';

/** Outside of the run folder, because the test of a changed definition gets a temporary one. */
const recordPath = ({ storage }: StorageConfig, host: DriverHost): string =>
  join(dirname(host.runFolder), `${storage}+cluster`);

const settingsDigest = ({ properties }: StorageConfig, host: DriverHost): string =>
  createHash('sha256')
    .update(JSON.stringify([properties.monhost, properties.username, host.secret('keyring')]))
    .digest('hex');

/** Logs in with the settings of the storage, and returns the ID of the cluster. */
export async function queryFsid(config: StorageConfig, host: DriverHost): Promise<string> {
  const client = new CephClient(config, host);
  await client.writeConfiguration();
  return (await client.run('ceph', ['fsid'])).trim();
}

export const recordCluster = (config: StorageConfig, host: DriverHost, fsid: string): Promise<void> =>
  writeFileAtomic(recordPath(config, host), `${fsid} ${settingsDigest(config, host)}`, { mode: 0o600 });

/** Rejects if changed settings do not work or lead to another cluster. Unchanged settings need no request to Ceph. */
export async function assertSameCluster(config: StorageConfig, host: DriverHost): Promise<void> {
  // A file system that the administrator has mounted has no record.
  const [mountedFsid, digest] = readTextIfPresent(recordPath(config, host))?.split(' ') ?? [];
  if (mountedFsid === undefined || digest === settingsDigest(config, host)) return;
  if ((await queryFsid(config, host)) === mountedFsid) return recordCluster(config, host, mountedFsid);
  throw new RyokanError(
    'state',
    msg`[storage.cephFsOtherCluster] storage '${config.storage}' is still mounted from another Ceph cluster. Disable the storage, and enable it with the new settings once it is unmounted`,
  );
}
