/** The settings of a class, and the ceiling of a teacher. */
import { Format, type Static, StorageId, Type } from '../types.ts';

const Optional = Type.Optional;

export const maxClassImages = 8;

export const classSettings = {
  comment: Optional(Type.String({ maxLength: 100, description: 'Title of the class, in any language.' })),
  teacher: Optional(
    Format('pve-userid', {
      description: 'Gets the role PVETeacher on the class, and the use of its images, storage and bridge.',
    }),
  ),
  group: Optional(Format('pve-groupid', { description: 'Group whose users are the members.' })),
  'login-prefix': Optional(
    Type.String({
      pattern: '[a-z][a-z0-9._-]*',
      maxLength: 20,
      description: 'Put before each login of the roster, to tell it from the accounts of other classes.',
    }),
  ),
  container: Optional(
    Type.Boolean({ description: 'Create containers from the images that also exist for VMs.' }),
  ),
  'guest-cores': Optional(Type.Integer({ minimum: 1, maximum: 1024, description: 'Cores of a new guest.' })),
  'guest-memory': Optional(Type.Integer({ minimum: 16, description: 'Memory of a new guest in MiB.' })),
  'guest-disk': Optional(
    Type.Integer({ minimum: 1, maximum: 131072, description: 'Minimum disk size of a new guest in GiB.' }),
  ),
  storage: Optional(StorageId('Storage of new guests. Default: as for a launch.')),
  bridge: Optional(
    Format('pve-bridge-id', { description: 'Network that all guests share. Default: as for a launch.' }),
  ),
  'own-networks': Optional(Type.Boolean({ description: 'Give each member a private network.' })),
  'forward-ssh': Optional(Type.Boolean({ description: 'Forward a port of the node to SSH in each guest.' })),
  'allow-create': Optional(
    Type.Boolean({
      description:
        'Let the members use the images, the storage and the bridge, so that they can create guests.',
    }),
  ),
  role: Optional(
    Format('pve-roleid', { description: 'Role of members on their own pool. Initially PVEVMAdmin.' }),
  ),
};

/** What the teachers of a pool may have the node do on their behalf. The pool's quota limits their guests. */
export const ClassCeiling = Type.Object({
  members: Type.Integer({ minimum: 0, description: 'Maximum number of members in all classes of the pool.' }),
  groups: Optional(
    Type.Array(Format('pve-groupid'), { description: 'Groups whose users may become members.' }),
  ),
  'own-networks': Optional(Type.Boolean({ description: 'Members may get private networks.' })),
  'forward-ssh': Optional(Type.Boolean({ description: 'Ports of the node may be forwarded to SSH.' })),
});
export type ClassCeiling = Static<typeof ClassCeiling>;
