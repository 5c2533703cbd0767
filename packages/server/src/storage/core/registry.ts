/** Registry of storage types. No other module refers to specific drivers. */

import { ParameterError } from '@ryokan/api/errors.ts';
import {
  storageTypes as facts,
  isFixedOption,
  registerStorageTypeInfo,
  type StorageTypeInfo,
  type StorageTypeName,
  storageOptionsOf,
} from '@ryokan/api/schema/storage-types.ts';
import { msg } from '@ryokan/api/text.ts';
import { datastoreContext } from '../datastore/integrity/suspect-chunks.ts';
import { createPbsDriver, createS3Driver, createSiteDriver } from '../drivers/backup-only.ts';
import { createBtrfsDriver } from '../drivers/btrfs/btrfs.ts';
import { createDirDriver } from '../drivers/dir/dir.ts';
import { DirLayout } from '../drivers/dir/dir-layout.ts';
import { createEsxiDriver } from '../drivers/esxi.ts';
import { createIscsiDriver } from '../drivers/iscsi.ts';
import { createIscsiDirectDriver } from '../drivers/iscsi-direct.ts';
import { createLvmDriver } from '../drivers/lvm/lvm.ts';
import { createLvmThinDriver } from '../drivers/lvm/lvm-thin.ts';
import { resumeMount, suspendMount } from '../drivers/network/cephfs-mount.ts';
import {
  createCephFsDriver,
  createCifsDriver,
  createNetworkDirDriver,
  createNfsDriver,
} from '../drivers/network/network-folder.ts';
import { createNvmeDriver } from '../drivers/nvmeof.ts';
import { createRbdDriver } from '../drivers/rbd.ts';
import { createZfsDriver } from '../drivers/zfspool.ts';
import type { ContentType, DriverFactory, StorageConfig } from './driver.ts';

export interface StorageType {
  readonly create: DriverFactory;
  /** Replaces `create` while the storage's path is on a network file system that the administrator has mounted. */
  readonly createOnNetwork?: typeof createNetworkDirDriver;
  /** Unmounts a storage whose servers shut down with the cluster, and keeps it unmounted until `resumeMount`. */
  readonly suspendMount?: typeof suspendMount;
  readonly resumeMount?: typeof resumeMount;
  /** Properties required to define a storage of this type. */
  readonly required: readonly string[];
  /** Properties that cannot be changed later. */
  readonly fixed: readonly string[];
  /** All supported properties. */
  readonly options: readonly string[];
  /** Supported content types. */
  readonly content: readonly ContentType[];
  /** Content types of a new storage that does not specify any. */
  readonly defaultContent: readonly ContentType[];
}

export type StorageTypes = Readonly<Record<string, StorageType>>;

type Facts = Omit<StorageTypeInfo, 'title'>;

const withFacts = (facts: Facts, create: DriverFactory): StorageType => ({
  create,
  required: facts.required,
  fixed: facts.required.filter(isFixedOption),
  options: storageOptionsOf(facts),
  content: facts.content,
  defaultContent: facts.defaultContent,
});

/** Builds a storage type from its description in the API package. */
const typeOf = (name: StorageTypeName, create: DriverFactory): StorageType => withFacts(facts[name], create);

const types: Record<string, StorageType> = {
  btrfs: typeOf('btrfs', (config, host) =>
    createBtrfsDriver(config, { datastore: datastoreContext(host), node: host }),
  ),
  cephfs: { ...typeOf('cephfs', createCephFsDriver), suspendMount, resumeMount },
  cifs: typeOf('cifs', createCifsDriver),
  dir: {
    ...typeOf('dir', (config, host) =>
      createDirDriver(config, { datastore: datastoreContext(host), node: host }),
    ),
    createOnNetwork: createNetworkDirDriver,
  },
  esxi: typeOf('esxi', createEsxiDriver),
  iscsi: typeOf('iscsi', createIscsiDriver),
  iscsidirect: typeOf('iscsidirect', createIscsiDirectDriver),
  lvm: typeOf('lvm', createLvmDriver),
  lvmthin: typeOf('lvmthin', createLvmThinDriver),
  nfs: typeOf('nfs', createNfsDriver),
  nvmeof: typeOf('nvmeof', createNvmeDriver),
  pbs: typeOf('pbs', createPbsDriver),
  rbd: typeOf('rbd', createRbdDriver),
  s3: typeOf('s3', createS3Driver),
  site: typeOf('site', createSiteDriver),
  zfspool: typeOf('zfspool', createZfsDriver),
};

export const storageTypes: StorageTypes = types;

/** Returns the directory of a content type. */
export type ContentFolders = (content: ContentType) => string;

/** Returns undefined unless the storage keeps its volumes in a directory that it does not mount itself. */
export function contentFoldersOf({
  type,
  properties,
}: Omit<StorageConfig, 'storage'>): ContentFolders | undefined {
  if ((type !== 'dir' && type !== 'btrfs') || !properties.path) return undefined;
  const layout = new DirLayout(properties.path, properties['content-dirs']);
  return (content) => layout.folder(content);
}

/** Registers a third-party storage driver. */
export function addStorageType(name: string, facts: StorageTypeInfo, create: DriverFactory): void {
  registerStorageTypeInfo(name, facts);
  types[name] = withFacts(facts, create);
}

/** Returns the storage type with this name, or undefined if there is none. */
export function findStorageType(types: StorageTypes, type: string): StorageType | undefined {
  return Object.hasOwn(types, type) ? types[type] : undefined;
}

/** Returns the storage type, or throws a `ParameterError` that lists the supported types. */
export function requireStorageType(types: StorageTypes, type: string): StorageType {
  const known = findStorageType(types, type);
  if (!known) {
    const names = Object.keys(types).join(', ');
    throw new ParameterError({
      type: msg`[storage.unknownType] storage type '${type}' is not supported; supported: ${names}`,
    });
  }
  return known;
}
