/** The API method that reports the snapshots and storages of all guests in one response. */
import { defineMethod } from '../../method.ts';
import { Bit, Type, Vmid } from '../../schema/types.ts';
import { snapshotLimits } from './snapshot-jobs.ts';

export const guestProtection = defineMethod({
  id: 'cluster.guestProtection',
  verb: 'GET',
  path: '/cluster/guest-protection',
  description:
    'Lists the snapshots and storages of each guest with VM.Audit. Omits templates, and guests whose configuration is damaged or incomplete.',
  params: Type.Object({
    'all-snapshots': Type.Optional(Type.Boolean({ description: 'List all snapshots, not only the newest.' })),
  }),
  returns: Type.Array(
    Type.Object({
      vmid: Vmid(),
      protection: Bit('The guest is protected from removal.'),
      snapshots: Type.Array(
        Type.Object({
          name: Type.String(),
          snaptime: Type.Integer({ renderer: 'timestamp' }),
          vmstate: Bit(),
        }),
        { description: 'Complete snapshots, the newest first.' },
      ),
      scheduled: Bit('A snapshot job will take snapshots of the guest.'),
      limits: Type.Array(snapshotLimits.returns.items.properties.kind),
      storages: Type.Array(Type.String(), { description: 'The storages of its volumes.' }),
      'local-storages': Type.Array(Type.String(), { description: 'Those that are not known to be shared.' }),
    }),
  ),
  permission: { user: 'all' },
  extension: true,
});
