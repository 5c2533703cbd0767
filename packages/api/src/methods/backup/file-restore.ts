/** API methods for browsing and downloading individual files in a backup. */
import { defineMethod } from '../../method.ts';
import { Node, StorageId, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;

const fileParams = {
  node: Node(),
  storage: StorageId(),
  volume: Type.String({
    maxLength: 1024,
    description: 'Volume ID of the backup, or its name on the storage.',
  }),
  filepath: Type.String({
    maxLength: 16_384,
    confidential: true,
    description: 'Path in the backup in base64; `/` for the top.',
  }),
};

export const fileRestoreList = defineMethod({
  id: 'nodes.storage.file-restore.list',
  verb: 'GET',
  path: '/nodes/{node}/storage/{storage}/file-restore/list',
  description: 'Lists the disks, partitions and files in a backup.',
  params: Type.Object(fileParams),
  returns: Type.Array(
    Type.Object({
      filepath: Type.String({ description: 'Path in base64.' }),
      text: Type.String({ description: 'Name.' }),
      type: Type.String({ description: 'd: folder, f: file, l: link, v: disk or partition.' }),
      leaf: Type.Boolean({ description: 'The entry has no children.' }),
      size: Optional(Type.Integer({ renderer: 'bytes' })),
      mtime: Optional(Type.Integer({ renderer: 'timestamp' })),
      warning: Optional(
        Type.String({ description: 'Why the files of this file system may be out of date (extension).' }),
      ),
      texts: Texts(),
    }),
  ),
  permission: { user: 'all' },
  proxyTo: 'node',
});

export const fileRestoreDownload = defineMethod({
  id: 'nodes.storage.file-restore.download',
  verb: 'GET',
  path: '/nodes/{node}/storage/{storage}/file-restore/download',
  description: 'A file of a backup, or a folder as an archive.',
  params: Type.Object({
    ...fileParams,
    tar: Optional(Type.Boolean({ default: false, description: 'Download folders as tar instead of zip.' })),
  }),
  returns: Type.Any(),
  permission: { user: 'all' },
  proxyTo: 'node',
});
