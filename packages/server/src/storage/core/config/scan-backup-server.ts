/** Lists the datastores of a Proxmox Backup Server that a user has access to. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type BackupServer, BackupServerApi, type BackupServerLogin } from '../../datastore/pbs/api.ts';

interface Datastore {
  readonly store: string;
  readonly comment?: string;
}

export async function datastores(target: BackupServer, login: BackupServerLogin): Promise<Datastore[]> {
  try {
    const found = await new BackupServerApi(target, login).call<Datastore[]>('/admin/datastore');
    return found.map(({ store, comment }) => ({ store, ...(comment === undefined ? {} : { comment }) }));
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[storage.scanFailed] the server ${target.server} cannot be scanned: ${textOf(cause)}`,
      { cause },
    );
  }
}
