/** API methods that bring a file to a storage, by upload or from a URL. */

import { defineMethod } from '../../method.ts';
import { Bytes, Enum, Node, StorageId, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const storageParams = { node: Node(), storage: StorageId() };
const base = '/nodes/{node}/storage/{storage}';
const networkAccessPermission = {
  or: [
    { perm: '/', privs: ['Sys.Audit', 'Sys.Modify'] },
    { perm: '/nodes/{node}', privs: ['Sys.AccessNetwork'] },
  ],
} as const;

export const checksumAlgorithms = ['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512'] as const;
const checksum = {
  checksum: Optional(
    Type.String({
      requires: 'checksum-algorithm',
      description: 'Expected checksum of the file, hexadecimal.',
    }),
  ),
  'checksum-algorithm': Optional(Enum(checksumAlgorithms, { requires: 'checksum' })),
};
const UploadContent = Enum(['iso', 'vztmpl', 'import'], {
  format: 'pve-storage-content',
  description: 'Content type of the file.',
});

export const storageUpload = defineMethod({
  id: 'storage.upload',
  verb: 'POST',
  path: `${base}/upload`,
  description:
    'Uploads an ISO image, a container template or a disk image (multipart/form-data, file last). With Datastore.Allocate, it replaces a file of the same name.',
  params: Type.Object({
    ...storageParams,
    content: UploadContent,
    filename: Type.String({
      maxLength: 255,
      description: 'Name of the file; unsupported characters are replaced by `_`.',
    }),
    ...checksum,
    tmpfilename: Optional(Type.String({ description: 'Path of the received file; set by the gateway.' })),
  }),
  returns: Type.String(),
  permission: { perm: '/storage/{storage}', privs: ['Datastore.AllocateTemplate'] },
  proxyTo: 'node',
  transport: 'upload',
  task: { type: 'imgcopy', id: 'storage' },
});

const Url = Type.String({
  pattern: 'https?://.*',
  maxLength: 8192,
  description: 'URL of the file (http or https).',
});
const Compression = Enum(['gz', 'bz2', 'lzo', 'zst', 'xz', 'zip'], {
  description: 'Decompress the file after verifying the checksum.',
});
const verify = Optional(
  Type.Boolean({ default: true, description: 'Verify the TLS certificate of the server.' }),
);

export const storageDownload = defineMethod({
  id: 'storage.download',
  verb: 'POST',
  path: `${base}/download-url`,
  description: 'Downloads a file to a storage.',
  params: Type.Object({
    ...storageParams,
    content: UploadContent,
    filename: Type.String({
      maxLength: 255,
      description: 'Name of the stored file; unsupported characters are replaced by `_`.',
    }),
    url: Url,
    ...checksum,
    compression: Optional(Compression),
    'verify-certificates': verify,
  }),
  returns: Type.String(),
  permission: {
    and: [{ perm: '/storage/{storage}', privs: ['Datastore.AllocateTemplate'] }, networkAccessPermission],
  },
  proxyTo: 'node',
  task: { type: 'download', id: 'storage' },
});

export const queryUrlMetadata = defineMethod({
  id: 'nodes.queryUrlMetadata',
  verb: 'GET',
  path: '/nodes/{node}/query-url-metadata',
  description: 'Queries the name, size and type of a file on a web server.',
  params: Type.Object({ node: Node(), url: Url, 'verify-certificates': verify }),
  returns: Type.Object({
    filename: Optional(Type.String()),
    size: Optional(Bytes()),
    mimetype: Optional(Type.String()),
  }),
  permission: networkAccessPermission,
  proxyTo: 'node',
});
