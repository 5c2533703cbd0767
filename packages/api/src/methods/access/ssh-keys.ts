/** API methods for the SSH public keys that users save for their new guests. */
import { defineMethod, type Permission } from '../../method.ts';
import { Format, Null, Type } from '../../schema/types.ts';

const path = '/access/users/{userid}/ssh-keys';
const userid = Format('pve-userid', { maxLength: 64, description: 'Full user ID, name@realm.' });
const permission: Permission = { or: [{ self: 'userid' }, { userGroup: 'userid', privs: ['User.Modify'] }] };

export const sshKeyList = defineMethod({
  id: 'access.sshKeyList',
  verb: 'GET',
  path,
  description: 'Lists the SSH public keys that are saved in an account.',
  params: Type.Object({ userid }),
  returns: Type.Array(
    Type.Object({
      fingerprint: Type.String({ description: 'As shown by ssh-keygen -l.' }),
      type: Type.String(),
      comment: Type.String(),
      key: Type.String({ description: 'The line for authorized_keys.' }),
    }),
  ),
  permission,
  extension: true,
  cli: { command: 'pveum user ssh-key list', args: ['userid'], columns: ['fingerprint', 'type', 'comment'] },
});

export const sshKeyAdd = defineMethod({
  id: 'access.sshKeyAdd',
  verb: 'POST',
  path,
  description: 'Saves SSH public keys in an account, for use in new guests. They grant no access to a node.',
  params: Type.Object({
    userid,
    'ssh-public-keys': Type.String({
      maxLength: 32_768,
      description: 'Public keys in the format of OpenSSH or PuTTY (RFC 4716).',
    }),
  }),
  returns: Null(),
  permission,
  dryRun: 'documents',
  extension: true,
  cli: { command: 'pveum user ssh-key add', args: ['userid'] },
  needsRecentLogin: true,
});

export const sshKeyRemove = defineMethod({
  id: 'access.sshKeyRemove',
  verb: 'DELETE',
  path,
  description: 'Removes an SSH public key from an account. Existing guests keep it.',
  params: Type.Object({
    userid,
    fingerprint: Type.String({ maxLength: 64, description: 'Fingerprint of the key.' }),
  }),
  returns: Null(),
  permission,
  dryRun: 'documents',
  extension: true,
  cli: { command: 'pveum user ssh-key remove', args: ['userid', 'fingerprint'] },
});
