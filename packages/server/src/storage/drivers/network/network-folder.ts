/**
 * Driver for the `nfs`, `cifs` and `cephfs` storage types. The node mounts a share and uses it like a `dir` storage.
 * It also serves a `dir` storage on a share that the administrator has mounted.
 * File access blocks indefinitely if the server goes down. A helper process (network-storage.ts) therefore
 * accesses the files and is killed on timeout.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { broadContentType } from '@ryokan/api/schema/storage-types.ts';
import { msg } from '@ryokan/api/text.ts';
import type { LayeredSnapshots, QemuBlockSource } from '../../core/block-layers.ts';
import type { DriverHost, StorageCapabilities, StorageConfig, StorageDriver } from '../../core/driver.ts';
import type { Datastore } from '../../datastore/datastore.ts';
import { datastoreContext } from '../../datastore/integrity/suspect-chunks.ts';
import { kernelHasNfs } from '../../tools/nfs/kernel-client.ts';
import { createDirDriver } from '../dir/dir.ts';
import type { AdoptingTask } from '../dir/dir-adopt.ts';
import { cephFsMount } from './cephfs-mount.ts';
import { cifsMount, type NetworkMount, nfsMount } from './network-mount.ts';
import { FolderProcess, type RemoteMethod } from './network-process.ts';
import { createNfsImagesDriver } from './nfs-images.ts';

export function createNfsDriver(config: StorageConfig, host: DriverHost): StorageDriver {
  const onlyDisks = splitList(config.properties.content ?? 'images')
    .map(broadContentType)
    .every((content) => content === 'images');
  // QEMU has its own NFS client, so VM disks work without kernel NFS support.
  return onlyDisks && !kernelHasNfs()
    ? createNfsImagesDriver(config)
    : new NetworkFolder(config, nfsMount(config), host);
}

export const createCifsDriver = (config: StorageConfig, host: DriverHost): StorageDriver =>
  new NetworkFolder(config, cifsMount(config, host), host);

export const createCephFsDriver = (config: StorageConfig, host: DriverHost): StorageDriver =>
  new NetworkFolder(config, cephFsMount(config, host), host);

export const createNetworkDirDriver = (
  config: StorageConfig,
  host: DriverHost,
  fileSystem: string,
): StorageDriver => new NetworkFolder(config, undefined, host, fileSystem);

class NetworkFolder implements StorageDriver {
  readonly capabilities: StorageCapabilities;
  readonly layers?: LayeredSnapshots;
  readonly datastore?: Datastore;
  readonly finishRename?: StorageDriver['finishRename'];
  /** Local `dir` driver, which resolves names and paths. Only its datastore accesses the mount. */
  private readonly names: StorageDriver;
  private readonly process: FolderProcess;

  constructor(
    private readonly config: StorageConfig,
    /** Undefined if the administrator mounts the share. */
    private readonly mount: NetworkMount | undefined,
    host: DriverHost,
    fileSystem: string = config.type,
  ) {
    const properties = mount
      ? { ...config.properties, path: mount.point, is_mountpoint: 'yes', shared: '1' }
      : config.properties;
    const folder = { ...config, type: 'dir', properties };
    const node = mount
      ? { indexFolder: host.dataFolder }
      : { stateFolder: host.stateFolder, dataFolder: host.dataFolder };
    this.names = createDirDriver(folder, {
      datastore: datastoreContext(host),
      node,
      assertResponds: () => this.status(),
    });
    this.capabilities = {
      ...this.names.capabilities,
      avoidIoUring: ['cifs', 'smb3'].includes(fileSystem) ? 'always' : undefined,
    };
    if (this.names.datastore) this.datastore = this.names.datastore;
    this.process = new FolderProcess(folder, { isForeignMount: !mount, node });
    if (this.names.layers) this.layers = remoteLayers(this.process);
    if (this.names.finishRename) this.finishRename = this.remote('finishRename');
  }

  async activate(): Promise<void> {
    await this.mount?.mount();
    try {
      await this.process.call('activate', []);
    } catch (error) {
      if (this.process.isUnresponsive || !(await this.mount?.detachIfDisconnected())) throw error;
      await this.mount?.mount();
      await this.process.call('activate', []);
    }
  }

  async deactivate(): Promise<void> {
    this.process.end();
    await this.mount?.unmount();
  }

  path(name: string): string {
    return this.names.path(name);
  }

  /**
   * Disables QEMU's file locking. The server keeps the locks of a failed node for up to 90 s, which would
   * delay starting the guest on another node. The cluster config already determines which node owns a guest.
   */
  blockSource(name: string): QemuBlockSource {
    const source = this.names.blockSource(name);
    return this.capabilities.shared ? { ...source, locking: 'off' } : source;
  }

  /** Uploads are staged on the node's local disk, except that a `dir` storage needs no space there. */
  stagingFolder: StorageDriver['stagingFolder'] = async (content) =>
    this.mount ? undefined : this.remote('stagingFolder')(content);

  readonly status = this.remote('status');
  readonly list = this.remote('list');
  readonly info = this.remote('info');
  readonly prepare = this.remote('prepare');
  readonly allocate = this.remote('allocate');
  readonly remove = this.remote('remove');
  readonly leftovers = this.remote('leftovers');
  readonly removeLeftover = this.remote('removeLeftover');
  readonly resize = this.remote('resize');
  readonly snapshotCreate = this.remote('snapshotCreate');
  readonly snapshotDelete = this.remote('snapshotDelete');
  readonly snapshotRollback = this.remote('snapshotRollback');
  readonly snapshotList = this.remote('snapshotList');
  readonly snapshotCopies = this.remote('snapshotCopies') as NonNullable<StorageDriver['snapshotCopies']>;
  readonly snapshotSource = this.remote('snapshotSource');
  readonly makeBase = this.remote('makeBase');
  readonly linkedClone = this.remote('linkedClone');
  readonly rename = this.remote('rename');
  readonly setAttributes = this.remote('setAttributes');

  adopt: StorageDriver['adopt'] = async (content, fileName, sourcePath, task) => {
    const taskCallbacks: Omit<AdoptingTask, 'signal'> | undefined = task && {
      progress: (...step) => task.progress(...step),
      undo: (...change) => task.undo(...change),
    };
    const work = this.process.call('adopt', [content, fileName, sourcePath, taskCallbacks], task?.signal);
    return (await work) as string;
  };

  private remote<Name extends RemoteMethod>(name: Name): StorageDriver[Name] {
    const call = async (...args: unknown[]) => {
      try {
        return await this.process.call(name, args);
      } catch (error) {
        throw this.translateError(error);
      }
    };
    return call as StorageDriver[Name];
  }

  private translateError(error: unknown): unknown {
    const { code } = error as NodeJS.ErrnoException;
    if (error instanceof RyokanError || (code !== 'EPERM' && code !== 'EACCES')) return error;
    return new RyokanError(
      'state',
      msg`[storage.serverRefuses] storage '${this.config.storage}': the server denies access to its files. An NFS export needs the options rw and no_root_squash`,
      { cause: error },
    );
  }
}

function remoteLayers(process: FolderProcess): LayeredSnapshots {
  const call = (name: keyof LayeredSnapshots) => async (volume: string, snapshot: string, live: object) =>
    process.call(`layers.${name}`, [volume, snapshot, methodsOf(live)]);
  return {
    chain: (name) => process.call('layers.chain', [name]) as ReturnType<LayeredSnapshots['chain']>,
    keeps: (...args) => process.call('layers.keeps', args) as Promise<boolean>,
    create: call('create') as LayeredSnapshots['create'],
    takeBack: call('takeBack') as LayeredSnapshots['takeBack'],
    delete: call('delete') as LayeredSnapshots['delete'],
  };
}

/** Copies the callbacks into a plain object, because class methods are not forwarded over IPC. */
function methodsOf(live: object): object {
  const target = live as Readonly<Record<string, ((...args: unknown[]) => unknown) | undefined>>;
  const names = ['moved', 'commit', 'stream', 'canCommit'].filter(
    (name) => typeof target[name] === 'function',
  );
  return Object.fromEntries(names.map((name) => [name, (...args: unknown[]) => target[name]?.(...args)]));
}
