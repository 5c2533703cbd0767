/** Handlers for the SSH keys that are saved in an account. */
import { sshKeyAdd, sshKeyList, sshKeyRemove } from '@ryokan/api/methods/access/ssh-keys.ts';
import { sshKeyParts } from '@ryokan/api/schema/ssh-keys.ts';
import { addSshKeys, removeSshKey, savedSshKeys, sshKeyFingerprint } from '../../../access/ssh-keys.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function sshKeyHandlers(table: HandlerTable, { store }: Services): void {
  table.on(sshKeyList, ({ userid }) =>
    savedSshKeys(store, userid).map((key) => {
      const { type, comment } = sshKeyParts(key);
      return { fingerprint: sshKeyFingerprint(key), type, comment, key };
    }),
  );
  table.on(sshKeyAdd, async (params, call) => {
    await addSshKeys(store, params.userid, params['ssh-public-keys'], call.user);
    return null;
  });
  table.on(sshKeyRemove, async ({ userid, fingerprint }, call) => {
    await removeSshKey(store, userid, fingerprint, call.user);
    return null;
  });
}
