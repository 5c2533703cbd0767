/** Guests and the resources that their configs refer to. */

import { Type } from '@ryokan/api/schema/types.ts';
import { defineDocument, type PendingDeletion } from './define.ts';
import { ofGuest, setting } from './policies.ts';

const pendingDeletions: readonly PendingDeletion[] = [
  {
    what: 'the removal of a disk',
    // Without `!`, the disk becomes an unused one.
    cancel: (text) => text.replace(/^delete:.*$/gm, (line) => line.replaceAll('!', '')),
  },
  {
    // The user can keep a job's snapshot too, so both kinds of mark go. See guests/core/snapshots/marks.ts.
    what: 'the automatic removal of snapshots',
    cancel: (text) => text.replace(/^\[special:snapshots\].*(?:\r?\n(?!\[).*)*\n?/m, ''),
  },
];

const config = { ...ofGuest, pendingDeletions, shown: { to: ['VM.Audit'] } } as const;
const resource = { ...setting, onJoin: 'merge', shown: { to: ['Mapping.Audit'], everywhere: true } } as const;

const portForwardFields = {
  node: Type.String(),
  proto: Type.String(),
  port: Type.Integer(),
  guestPort: Type.Integer(),
  count: Type.Optional(Type.Integer()),
  nodeAddress: Type.Optional(Type.String()),
  uid: Type.Optional(Type.String()),
  follows: Type.Optional(Type.Boolean()),
  delegated: Type.Optional(Type.Boolean()),
};

export const guestDocuments = {
  guestClaim: defineDocument({ path: 'vmlist/{vmid}', ...ofGuest, inJoinPreview: true, file: 'hidden' }),
  vmConfig: defineDocument({ path: 'nodes/{node}/qemu-server/{vmid}.conf', ...config }),
  containerConfig: defineDocument({ path: 'nodes/{node}/lxc/{vmid}.conf', ...config }),
  guestFirewall: defineDocument({ path: 'firewall/{vmid}.fw', ...ofGuest, shown: { to: ['VM.Audit'] } }),
  portForwards: defineDocument({
    path: 'port-forwards/{vmid}.json',
    ...ofGuest,
    shown: { to: ['VM.Audit'] },
    schema: Type.Object({
      forwards: Type.Array(Type.Object(portForwardFields)),
      /** Forwards that a change of a stack has removed, and when, in seconds since the epoch. A rollback restores them. */
      dropped: Type.Optional(Type.Array(Type.Object({ ...portForwardFields, droppedAt: Type.Integer() }))),
    }),
    onDamage: 'refuse',
  }),
  portRanges: defineDocument({
    path: 'port-ranges.json',
    ...setting,
    onJoin: 'replace',
    shown: { to: ['Sys.Audit'] },
    schema: Type.Object({
      ranges: Type.Array(
        Type.Object({
          pool: Type.String(),
          first: Type.Integer({ minimum: 1 }),
          last: Type.Integer({ maximum: 65_535 }),
          limit: Type.Optional(Type.Integer()),
        }),
      ),
    }),
    onDamage: 'refuse',
  }),
  guestUpdates: defineDocument({
    path: 'guest-updates/{vmid}.json',
    ...ofGuest,
    onRestore: 'drop',
    file: 'hidden',
    schema: Type.Object({
      packages: Type.Optional(Type.Object({ time: Type.Number() })),
      images: Type.Optional(Type.Object({ time: Type.Number() })),
      last: Type.Optional(Type.Object({ time: Type.Number(), upid: Type.String(), result: Type.String() })),
    }),
    onDamage: 'reset',
  }),
  remoteMigration: defineDocument({ path: 'remote-migration/{vmid}', ...ofGuest }),
  /** Stays when the guest is removed, because its volumes may stay too. See storage/core/activation/due-fence-records.ts. */
  dueFence: defineDocument({ path: 'due-fences/{vmid}', ...ofGuest, file: 'hidden' }),
  usedGuestIds: defineDocument({ path: 'virtual-guest/used-guest-ids', ...setting, onJoin: 'merge' }),
  cpuModels: defineDocument({ path: 'virtual-guest/cpu-models.conf', ...resource }),
  pciMappings: defineDocument({ path: 'mapping/pci.cfg', ...resource }),
  usbMappings: defineDocument({ path: 'mapping/usb.cfg', ...resource }),
  directoryMappings: defineDocument({ path: 'mapping/directory.cfg', ...resource }),
};
