/** API methods for containers that run an application from an OCI image. */

import { defineMethod } from '../../method.ts';
import { maxReferenceLength } from '../../schema/images/image-reference.ts';
import { ociImageFields } from '../../schema/lxc-config.ts';
import { Bit, Enum, Node, StorageId, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;
const guest = { node: Node(), vmid: Vmid() };

/** How long an updated program or service must stay up. */
export const defaultWatchSeconds = 20;

export const lxcOutput = defineMethod({
  id: 'lxc.output',
  verb: 'GET',
  path: '/nodes/{node}/lxc/{vmid}/output',
  description: 'What the program of an application container has printed on this node, as plain text.',
  params: Type.Object({
    ...guest,
    lines: Optional(
      Type.Integer({
        minimum: 0,
        maximum: 10_000,
        description: 'Only the last lines. Default: 100, or all new ones with a cursor.',
      }),
    ),
    cursor: Optional(
      Type.String({
        maxLength: 80,
        pattern: '[0-9-]+:[0-9]+',
        description: 'Continue after an earlier response. 0:0 is the oldest line.',
      }),
    ),
  }),
  returns: Type.Object({
    text: Type.String({ description: 'At most 512 KiB.' }),
    cursor: Type.String(),
    running: Bit(),
  }),
  // The console shows the same text, which can contain secrets.
  permission: { perm: '/vms/{vmid}', privs: ['VM.Console'] },
  proxyTo: 'node',
  extension: true,
});

export const changedFilesPolicies = ['merge', 'prefer-mine', 'prefer-image', 'discard'] as const;
export type ChangedFilesPolicy = (typeof changedFilesPolicies)[number];

export const lxcUpdateImage = defineMethod({
  id: 'lxc.updateImage',
  verb: 'POST',
  path: '/nodes/{node}/lxc/{vmid}/image',
  description:
    'Replaces the root file system of an application container with a new image, after a snapshot or backup. Volumes, options and changed files are kept. If the new program does not stay up, the previous image and data are restored.',
  params: Type.Object({
    ...guest,
    reference: Optional(
      Type.String({
        maxLength: maxReferenceLength,
        pattern: ociImageFields.properties.reference.pattern,
        description: 'Image in a registry. Default: the reference in the option oci-image.',
      }),
    ),
    ostemplate: Optional(
      Type.String({ maxLength: 255, description: 'Template with the new image, instead of a reference.' }),
    ),
    storage: Optional(StorageId('Storage for the pulled image. Default: the first one for templates.')),
    'backup-storage': Optional(
      StorageId(
        'Back up to this storage. Default: a snapshot if all volumes support it, else a backup to the default storage.',
      ),
    ),
    wait: Optional(
      Type.Integer({
        minimum: 0,
        maximum: 3600,
        default: defaultWatchSeconds,
        description:
          'Seconds for which the new program must stay up. Its service check gets as long, or by default 180 s, and at least its start period.',
      }),
    ),
    expire: Optional(
      Type.String({
        pattern: '\\d{1,4}[hdw]',
        description: 'Remove the snapshot after this time, such as 12h, 7d or 4w. Default: never.',
      }),
    ),
    'changed-files': Optional(
      Enum(changedFilesPolicies, {
        default: 'merge',
        description:
          'Files that were written outside the volumes are kept, and deleted ones stay deleted. If the new image changes one of them too, merge refuses the update, and prefer-mine and prefer-image choose a version. discard keeps none.',
      }),
    ),
    'keep-data': Optional(
      Type.Boolean({
        default: true,
        description: 'When going back, keep the volumes as the new program left them, as unused disks.',
      }),
    ),
    resume: Optional(
      Type.Boolean({
        default: false,
        description: 'Complete an interrupted update. The node does this itself.',
      }),
    ),
  }),
  returns: Type.String(),
  // The handler also checks the storages, and VM.Snapshot or VM.Backup.
  permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Disk', 'VM.Config.Options', 'VM.PowerMgmt'] },
  proxyTo: 'node',
  extension: true,
  task: { type: 'vzupdateimage', id: 'vmid' },
  cli: { command: 'pct update-image', args: ['vmid', 'reference'] },
});
