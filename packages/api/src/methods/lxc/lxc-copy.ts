/**
 * API methods for cloning containers, converting them to templates, and moving their volumes to another
 * storage or container.
 */
import { defineMethod } from '../../method.ts';
import { lxcUnusedKeys, lxcVolumeKeys } from '../../schema/lxc-config.ts';
import { Enum, Format, Null, Type } from '../../schema/types.ts';
import {
  cloneParams,
  clonePermission,
  containerBandwidthLimit,
  guest,
  moveParams,
} from '../guests/guest-copies.ts';

const base = '/nodes/{node}/lxc/{vmid}';

export const lxcClone = defineMethod({
  id: 'lxc.clone',
  assigns: 'newid',
  verb: 'POST',
  path: `${base}/clone`,
  description:
    'Clones a container or template. A linked clone shares data with the volumes of the template; a full clone is independent.',
  params: Type.Object({
    ...cloneParams,
    bwlimit: containerBandwidthLimit,
    hostname: Type.Optional(
      Format('dns-name', { description: 'Host name of the clone. Default: Copy-of-CT-…' }),
    ),
  }),
  returns: Type.String(),
  permission: clonePermission,
  proxyTo: 'node',
  task: { type: 'vzclone', id: 'vmid' },
  cli: { command: 'pct clone', args: ['vmid', 'newid'] },
});

export const lxcTemplate = defineMethod({
  id: 'lxc.template',
  verb: 'POST',
  path: `${base}/template`,
  description: 'Converts a stopped container to a template. A template can be cloned, but not started.',
  params: Type.Object(guest),
  returns: Null(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Allocate'] },
  proxyTo: 'node',
  dryRun: 'documents',
  cli: { command: 'pct template', args: ['vmid'] },
});

export const lxcMoveVolume = defineMethod({
  id: 'lxc.move-volume',
  verb: 'POST',
  path: `${base}/move_volume`,
  description:
    'Moves a volume of a stopped container to another storage, or reassigns it to another container.',
  params: Type.Object({
    ...guest,
    volume: Enum([...lxcVolumeKeys, ...lxcUnusedKeys], { description: 'The volume to move.' }),
    ...moveParams,
    bwlimit: containerBandwidthLimit,
    'target-volume': Type.Optional(
      Enum([...lxcVolumeKeys, ...lxcUnusedKeys], {
        description: 'Key of the volume in the target container. Default: the same key.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Disk'] },
  proxyTo: 'node',
  task: { type: 'move_volume', id: 'vmid' },
  cli: {
    command: 'pct move-volume',
    args: ['vmid', 'volume', 'storage', 'target-vmid', 'target-volume'],
    aliases: ['pct move_volume'],
  },
});
