/**
 * API methods for streaming volumes: export to or import from a file or pipe on the node, and transfer
 * between nodes.
 */
import { defineMethod } from '../../method.ts';
import { Enum, Format, Node, StorageId, Type } from '../../schema/types.ts';
import { imageFormats } from '../../schema/volume-id.ts';

const Optional = Type.Optional;
const StreamFormat = Enum(['raw+size', 'qcow2+size', 'tar+size', 'zfs'], {
  description: 'Format of the stream. `…+size`: the size of the volume in 8 bytes, then its content.',
});
const filename = Type.String({
  pattern: '/.+',
  maxLength: 4096,
  description: 'Path of a file or pipe on the node.',
});
const volume = Type.String({ maxLength: 1024, description: 'Volume ID.' });
const snapshotName = (description: string) =>
  Optional(Format('pve-configid', { maxLength: 40, description }));

export const volumeExport = defineMethod({
  id: 'storage.volumeExport',
  verb: 'POST',
  path: '/nodes/{node}/volume-export',
  description:
    'Writes a volume to a file or pipe on the node. Make sure that no guest writes to the volume at the same time.',
  params: Type.Object({
    node: Node(),
    volume,
    format: StreamFormat,
    filename,
    snapshot: snapshotName('Export the state of this snapshot.'),
    base: snapshotName('Export only changes since this snapshot (ZFS).'),
    'with-snapshots': Optional(Type.Boolean({ default: false, description: 'Include the snapshots.' })),
    decrypt: Optional(
      Type.Boolean({
        default: false,
        description: 'Allow writing the data of an encrypted disk without encryption.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'imgexport', id: 'volume' },
});

export const volumeImport = defineMethod({
  id: 'storage.volumeImport',
  verb: 'POST',
  path: '/nodes/{node}/volume-import',
  description: 'Creates a volume from a file or pipe on the node.',
  params: Type.Object({
    node: Node(),
    volume,
    format: StreamFormat,
    filename,
    base: snapshotName('The stream only contains changes since this snapshot of the volume (ZFS).'),
    'allow-rename': Optional(
      Type.Boolean({
        default: false,
        description: 'Use another name if the requested name is already in use.',
      }),
    ),
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'imgimport', id: 'volume' },
});

/** Address and key for fetching data that another node serves with `offerStream` or `serveFolder`. */
export const streamAddress = {
  host: Format('address', { description: 'Address of the other node.' }),
  port: Type.Integer({ minimum: 1, maximum: 65535, description: 'Port of the other node.' }),
  key: Type.String({ secret: true, pattern: '[0-9a-f]{64}', description: 'Key of the connection.' }),
};

export const volumeFetch = defineMethod({
  id: 'storage.volumeFetch',
  verb: 'POST',
  path: '/nodes/{node}/storage/{storage}/fetch-volume',
  description: 'Copies a volume from another node. Called by the nodes of a cluster.',
  params: Type.Object({
    node: Node(),
    storage: StorageId(),
    volume: Type.String({ maxLength: 1024, description: 'Name of the new volume in the storage.' }),
    format: StreamFormat,
    image: Optional(Enum(imageFormats, { description: 'Format of the disk; absent for files.' })),
    ...streamAddress,
  }),
  returns: Type.String(),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
  task: { type: 'imgcopy', id: 'storage' },
});
