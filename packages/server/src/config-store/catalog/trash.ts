/** The entries of the trash. See storage/trash/README.md. */
import { Enum, Type } from '@ryokan/api/schema/types.ts';
import { defineDocument } from './define.ts';
import { ofNode } from './policies.ts';

const Optional = Type.Optional;
const Section = Type.Object({
  type: Type.String(),
  id: Type.String(),
  lines: Type.Array(Type.Array(Type.String())),
});

const Volume = Type.Object({
  /** The ID that the volume had, without the base of a linked clone. */
  from: Type.String(),
  /** Its ID in the trash, which is never reused. */
  volid: Type.String(),
  /** The space that its deletion is expected to free. */
  bytes: Type.Number(),
  /** For a base image, its linked clones in the trash. */
  clones: Optional(Type.Array(Type.String())),
  /** The ID that an unfinished restore gives it. */
  to: Optional(Type.String()),
});

/** A qcow2 image outside the trash, in which the entry owns an internal snapshot. */
const HeldDisk = Type.Object({
  /** The ID that the saved config uses, without the base of a linked clone. */
  from: Type.String(),
  /** The ID that the image has now. */
  volid: Type.String(),
  /** The data that only this state had when the snapshot was taken. */
  bytes: Type.Number(),
});

/** What refers to a guest by its VMID, and is not among its own documents. */
const Links = Type.Object({
  pool: Optional(Type.String()),
  acl: Type.Array(
    Type.Object({
      type: Enum(['user', 'group', 'token']),
      ugid: Type.String(),
      roleid: Type.String(),
      propagate: Type.Boolean(),
    }),
  ),
  /** The jobs that excluded the guest. */
  exclusions: Type.Array(Type.Object({ type: Type.String(), id: Type.String() })),
  haResources: Type.Array(Section),
  haRules: Type.Array(Section),
  replication: Type.Array(Section),
});

export const trashDocuments = {
  trashEntry: defineDocument({
    path: 'nodes/{node}/trash/{word}.json',
    ...ofNode,
    // A later entry is the only record of the names that the restored config expects.
    onRestore: 'keep-newer',
    pendingDeletions: [
      { what: 'the expiry of the trash', cancel: (text) => text.replace(/"expires":\d+,/, '') },
    ],
    file: 'hidden',
    schema: Type.Object({
      /** Seconds since the epoch. Without it, the entry is deleted only on request. */
      expires: Optional(Type.Number()),
      kind: Enum(['guest', 'disk', 'restore', 'rollback']),
      timeMs: Type.Number(),
      user: Type.String(),
      upid: Optional(Type.String()),
      /** Set while a task moves the volumes in or out, and while the data is being deleted. */
      unfinished: Optional(
        Type.Object({
          step: Enum(['removal', 'copy', 'restore', 'discard']),
          node: Type.String(),
          upid: Type.String(),
        }),
      ),
      guest: Optional(
        Type.Object({
          vmid: Type.Integer(),
          type: Enum(['qemu', 'lxc']),
          name: Optional(Type.String()),
          uid: Optional(Type.String()),
          fingerprint: Type.String(),
        }),
      ),
      volumes: Type.Array(Volume),
      held: Optional(Type.Array(HeldDisk)),
      /** For a rollback, the snapshot that it went to. */
      snapshot: Optional(Type.String()),
      config: Optional(Type.String()),
      firewall: Optional(Type.String()),
      backupState: Optional(Type.String()),
      /** Keeps a standby, or an original that has been failed over, from starting. */
      standbyMark: Optional(Type.String()),
      links: Optional(Links),
    }),
    onDamage: 'refuse',
  }),
};
