/** API methods that create and start guests from an image in one step, and the catalog of cloud images. */

import { defineMethod } from '../../method.ts';
import { accountPattern, restartPolicies } from '../../schema/lxc-config.ts';
import { variablePattern } from '../../schema/lxc-formats.ts';
import {
  Bit,
  DisplayName,
  Enum,
  Format,
  Node,
  Null,
  type Static,
  StorageId,
  Texts,
  Type,
  Upid,
  Vmid,
} from '../../schema/types.ts';
import { launchSwitchParams } from '../lxc/lxc-switches.ts';
import { guestConnection } from '../network/guest-connection.ts';
import { otherVmid } from './guest-copies.ts';
import { stackProjectParams, stackStartParams } from './stacks.ts';

const Optional = Type.Optional;

/** Memory is in MiB, and the disk in GiB. */
export const launchSizes = {
  small: { cores: 1, memory: 1024, disk: 10 },
  medium: { cores: 2, memory: 4096, disk: 32 },
  large: { cores: 4, memory: 8192, disk: 64 },
} as const;
export const launchSizeNames = ['small', 'medium', 'large'] as const;
export const maxLaunchCount = 100;

export const loginNamePattern = '[a-z_][a-z0-9_-]{0,31}';

const UserName = (description: string) =>
  Type.String({ pattern: loginNamePattern, maxLength: 32, description });
const FileName = (description: string) =>
  Type.String({ pattern: '\\w[\\w.+-]*', maxLength: 128, description });
const FolderUrl = (description: string) =>
  Type.String({ pattern: 'https?://[^\\s@?#]+', maxLength: 512, description });
const ImageId = () =>
  Type.String({
    pattern: '[a-z][a-z0-9.-]*',
    maxLength: 40,
    description: 'Name of the catalog entry, such as debian-13.',
  });

export const imageSettings = Type.Object({
  description: Optional(Type.String({ maxLength: 100, description: 'Name shown to users.' })),
  url: Optional(FolderUrl('Folder that contains the image and its checksums.')),
  mirror: Optional(
    Type.Array(FolderUrl('Copy of the folder.'), {
      description: 'Copies of the folder, tried in order before url.',
    }),
  ),
  file: Optional(FileName('File name of the image.')),
  checksums: Optional(FileName('File with the SHA-256 or SHA-512 checksum, in the GNU or BSD format.')),
  checksum: Optional(
    Type.String({
      pattern: '[0-9a-fA-F]{64}|[0-9a-fA-F]{128}',
      description: 'SHA-256 or SHA-512 of one fixed build. Replaces checksums.',
    }),
  ),
  signature: Optional(
    FileName(
      "File with the OpenPGP signature of the checksums or, if named FILE.asc or FILE.sig, of the image. Or 'inline' or 'none'.",
    ),
  ),
  'signing-key': Optional(
    Type.String({
      maxLength: 32768,
      confidential: true,
      description: 'Public OpenPGP key of the publisher, ASCII-armored.',
    }),
  ),
  user: Optional(UserName('Login name in the guest.')),
  bios: Optional(Enum(['seabios', 'ovmf'], { description: 'Firmware that the image needs.' })),
  cpu: Optional(
    Enum(['x86-64-v2-AES', 'x86-64-v2', 'x86-64-v3', 'x86-64-v4', 'kvm64', 'host'], {
      description: 'CPU model of the VMs.',
    }),
  ),
  disable: Optional(Type.Boolean({ description: 'Do not offer the image.' })),
});
export type ImageSettings = Static<typeof imageSettings>;

export const imageCatalogList = defineMethod({
  id: 'cluster.images.list',
  verb: 'GET',
  path: '/cluster/images',
  description: 'Lists the catalog of cloud images, with their sources.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      ...imageSettings.properties,
      id: Type.String(),
      signed: Bit('A signature is verified.'),
      disable: Bit(),
    }),
  ),
  permission: { perm: '/', privs: ['Sys.Audit'] },
  extension: true,
  cli: { command: 'ryokan image catalog', columns: ['id', 'signed', 'disable', 'url'] },
});

export const imageCatalogSet = defineMethod({
  id: 'cluster.images.set',
  verb: 'PUT',
  path: '/cluster/images/{id}',
  description: 'Adds a cloud image to the catalog, or changes an entry. Existing guests are not affected.',
  params: Type.Object({
    id: ImageId(),
    ...imageSettings.properties,
    delete: Optional(Format('pve-configid-list', { description: 'Settings to reset.' })),
  }),
  returns: Null(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan image set', args: ['id'] },
});

export const imageCatalogRemove = defineMethod({
  id: 'cluster.images.remove',
  verb: 'DELETE',
  path: '/cluster/images/{id}',
  description: 'Removes an entry from the catalog, or resets a built-in one. Guests and templates are kept.',
  params: Type.Object({ id: ImageId() }),
  returns: Null(),
  permission: { perm: '/', privs: ['Sys.Modify'] },
  dryRun: 'documents',
  extension: true,
  cli: { command: 'ryokan image remove', args: ['id'] },
});

export const imageSave = defineMethod({
  id: 'launch.save',
  assigns: 'newid',
  verb: 'POST',
  path: '/nodes/{node}/images',
  description:
    'Copies a VM or container into a new template, and resets the machine ID, the SSH host keys and the cloud-init state of the copy. The guest can be running. Requires the privileges for a full clone.',
  params: Type.Object({
    node: Node(),
    vmid: Vmid(),
    newid: otherVmid('VMID of the template.'),
    name: Format('dns-name', { maxLength: 63, description: 'Name of the image.' }),
    description: Optional(
      Type.String({ confidential: true, description: 'Notes. Default: notes of the original.' }),
    ),
    storage: Optional(StorageId('Storage of the new disks. Default: the same storages.')),
    pool: Optional(
      Format('pve-poolid', { description: 'Default: none, or a pool of a user who needs one.' }),
    ),
  }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Clone'] },
  proxyTo: 'node',
  task: { type: 'imgsave', id: 'vmid' },
  extension: true,
});

const guestType = Enum(['qemu', 'lxc']);

const offeredImage = Type.Object({
  image: Type.String({ description: 'Value for the parameter image.' }),
  type: guestType,
  kind: Enum(['cloud', 'container', 'template']),
  description: Type.String(),
  upload: Optional(Bit('The image is a file on a storage, and its name is the volume ID.')),
  cached: Bit('No download is needed.'),
  ctime: Optional(Type.Integer({ description: 'When the cloud image was downloaded.' })),
  vmid: Optional(Type.Integer({ description: 'The template that holds the downloaded cloud image.' })),
  volid: Optional(Type.String({ description: 'The file that holds the downloaded container template.' })),
  signed: Optional(Bit('The signature of the cloud image is verified.')),
  application: Optional(Bit('The file is known to be an OCI image.')),
  ssh: Optional(Bit('0 if the image is known to have no SSH server.')),
});
export type OfferedImage = Static<typeof offeredImage>;

export const launchOptions = defineMethod({
  id: 'launch.options',
  verb: 'GET',
  path: '/nodes/{node}/launch',
  description:
    'Lists what the caller can launch on the node, and where. The first storage, bridge and pool are the defaults.',
  params: Type.Object({ node: Node() }),
  returns: Type.Object({
    images: Type.Array(offeredImage),
    applications: Type.Array(
      Type.Object({ image: Type.String(), description: Type.String(), texts: Texts() }),
      {
        description: 'The OCI images of the catalog. Any other image of a registry can be launched too.',
      },
    ),
    storages: Type.Object({ qemu: Type.Array(Type.String()), lxc: Type.Array(Type.String()) }),
    bridges: Type.Array(Type.String()),
    'private-bridges': Optional(
      Type.Array(Type.String(), { description: 'The private networks among the bridges. They come last.' }),
    ),
    'forward-bridges': Optional(
      Type.Array(Type.String(), { description: 'The bridges with port forwarding.' }),
    ),
    'forward-pools': Optional(
      Type.Array(Type.String(), { description: 'The pools to whose guests the caller may forward ports.' }),
    ),
    'nat-bridge': Optional(Type.String()),
    'may-change-network': Bit('The caller may create the NAT bridge and forward ports.'),
    pools: Type.Array(Type.String(), { description: 'An empty name means no pool.' }),
    problems: Type.Array(Type.Object({ message: Type.String(), texts: Texts() }), {
      description: 'Sources of images that could not be read.',
    }),
  }),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
});

const applicationParams = {
  env: Optional(
    Type.Array(Type.String({ pattern: variablePattern, maxLength: 32768, description: 'NAME=value.' }), {
      maxItems: 1000,
      secret: true,
      description: 'Environment variables of an application, as NAME=value.',
    }),
  ),
  volume: Optional(
    Type.Array(Type.String({ maxLength: 1024 }), {
      maxItems: 64,
      description:
        'Folders in a container that get their own backed-up volume, as PATH or PATH:SIZE, such as /data:8G. Root can mount a file or folder of the node with SOURCE:PATH[:ro].',
    }),
  ),
  publish: Optional(
    Type.Array(Type.String({ maxLength: 64 }), {
      maxItems: 64,
      confidential: false,
      description:
        'Ports of the node to forward to a guest in a private network, as [[ADDRESS:]NODE-PORT:]PORT[/udp]. Ports can be ranges. Example: 8080:80',
    }),
  ),
  'image-volumes': Optional(
    Type.Boolean({
      default: true,
      description:
        'Create the volumes that an OCI image declares or the catalog lists for it, with up to 8 GiB each.',
    }),
  ),
  restart: Optional(
    Enum(restartPolicies, {
      description:
        'When to restart an application whose program exits. always and unless-stopped also start it at boot.',
    }),
  ),
  cmd: Optional(
    Type.String({
      pattern: '[^\\x00-\\x08\\x0a-\\x1F\\x7F]+',
      maxLength: 8192,
      secret: true,
      description: 'Replaces the command of an OCI image, and keeps its entrypoint.',
    }),
  ),
};

export const launchCreate = defineMethod({
  id: 'launch.create',
  verb: 'POST',
  path: '/nodes/{node}/launch',
  description:
    'Downloads an image if necessary, and creates and starts guests from it. Requires the privileges for creating, configuring and starting them.',
  params: Type.Object({
    node: Node(),
    image: Type.String({
      pattern: '\\S.*',
      maxLength: 8192,
      description:
        'Name of an image, OCI image such as docker.io/library/postgres:17, name or VMID of a template, or volume ID, URL or path (root only) of an image file.',
    }),
    checksum: Optional(
      Type.String({
        pattern: '[0-9a-fA-F]{64}|[0-9a-fA-F]{128}',
        description: 'SHA-256 or SHA-512 of the file at the URL.',
      }),
    ),
    name: Format('dns-name', { maxLength: 59, description: 'Name and host name of the guest.' }),
    // Both names leave room for the number of the guest.
    'display-name': Optional(DisplayName(60)),
    container: Optional(
      Type.Boolean({
        description: 'Create a container, if the image also exists for VMs. Default: only with compose.',
      }),
    ),
    count: Optional(
      Type.Integer({
        minimum: 1,
        maximum: maxLaunchCount,
        default: 1,
        description: 'Number of guests. Several are named NAME-1, NAME-2 and so on.',
      }),
    ),
    size: Optional(Enum(launchSizeNames, { description: 'Default: small, or the size of the template.' })),
    cores: Optional(Type.Integer({ minimum: 1, maximum: 1024, description: 'Number of CPU cores.' })),
    memory: Optional(Type.Integer({ minimum: 16, description: 'Memory in MiB.' })),
    disk: Optional(
      Type.Integer({ minimum: 1, maximum: 131072, description: 'Minimum size of the system disk in GiB.' }),
    ),
    storage: Optional(
      StorageId(
        'Default: the storage that has the image, or else the most free space. The target of a backup job comes last.',
      ),
    ),
    full: Optional(Type.Boolean({ description: 'Copy the disk instead of creating a linked clone.' })),
    pool: Optional(
      Format('pve-poolid', { description: 'Default: none, or a pool of a user who needs one.' }),
    ),
    bridge: Optional(
      Format('pve-bridge-id', {
        description:
          'Default: the NAT bridge, or else the first bridge. Never the private network of others.',
      }),
    ),
    tag: Optional(Type.Integer({ minimum: 1, maximum: 4094, description: 'VLAN tag.' })),
    nat: Optional(
      Type.Boolean({
        description: 'Use the NAT bridge, and create it if necessary. Default: if there is no bridge.',
      }),
    ),
    'forward-ssh': Optional(
      Type.Boolean({ description: 'Forward a port of the node to SSH in each guest in a private network.' }),
    ),
    ...launchSwitchParams,
    user: Optional(
      Type.String({
        pattern: accountPattern,
        maxLength: 129,
        description:
          'Login name in a VM, or the USER[:GROUP] as which an application runs. Default: that of the image.',
      }),
    ),
    'ssh-public-keys': Optional(
      Type.String({
        maxLength: 65536,
        description: "Public SSH keys, one per line. Default: the caller's saved keys.",
      }),
    ),
    password: Optional(
      Type.String({ minLength: 5, maxLength: 256, secret: true, description: 'Password for the console.' }),
    ),
    refresh: Optional(
      Type.Boolean({ description: 'Download a URL again, or a cloud or OCI image if a newer build exists.' }),
    ),
    ...applicationParams,
    ...stackProjectParams,
    ...stackStartParams,
  }),
  returns: Type.String(),
  permission: { user: 'all' },
  proxyTo: 'node',
  task: { type: 'launch' },
  extension: true,
});

const launchedGuest = Type.Object({
  vmid: Type.Integer(),
  type: guestType,
  name: Type.String(),
  state: Enum(['stopped', 'waiting', 'ready', 'running'], {
    description: 'waiting: SSH does not respond yet. ready: it does. running: it is not checked.',
  }),
  user: Optional(Type.String()),
  address: Optional(Type.String()),
  command: Optional(Type.String({ description: 'The ssh command for the address.' })),
  connection: guestConnection,
  application: Optional(Bit('The guest runs an OCI image, and has no login.')),
  stack: Optional(Bit('The guest runs a Compose project.')),
  nat: Bit('Only the node can reach the address.'),
  port: Optional(Type.Integer({ description: 'Port of the node that is forwarded to SSH.' })),
});
export type LaunchedGuest = Static<typeof launchedGuest>;

export const launchResult = defineMethod({
  id: 'launch.result',
  verb: 'GET',
  path: '/nodes/{node}/launch/{upid}',
  description:
    'Lists the guests that a recent launch of the caller has created so far, and how to log in to them.',
  params: Type.Object({ node: Node(), upid: Upid() }),
  returns: Type.Array(launchedGuest),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
});
