/**
 * Transfers the file trees of a container between nodes, for migration and replication. Volumes are mounted in
 * a private namespace that only rsync uses.
 */
import type { Server } from 'node:tls';
import { TreeReceiver } from '../../../storage/copy/files/nodes/tree-receiver.ts';
import {
  type SendOptions,
  type SentTree,
  type TreeBaseline,
  TreeSender,
} from '../../../storage/copy/files/nodes/tree-sender.ts';
import { flushTree, type TreePlace } from '../../../storage/copy/files/tree-place.ts';
import { openStream, type StreamAddress } from '../../../storage/copy/streams/node-stream.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { MountNamespace } from '../volumes/mount-namespace.ts';
import { mountOf } from './fill-volume.ts';

export interface TreeVolume {
  /** Config key that identifies the tree on both nodes. */
  readonly key: string;
  readonly volid: string;
  readonly format: string;
}

/** Syncs a mounted tree to the node that listens at `address`. */
export function updateMountedTree(
  address: StreamAddress,
  tree: SentTree,
  since: TreeBaseline,
  options: SendOptions,
): Promise<void> {
  return new TreeSender((signal) => openStream(address, signal), tree, options).update(since);
}

/**
 * ZFS mounts a dataset on demand. Unless the host's mounts are shared, an existing namespace would see the empty
 * directory below it instead.
 */
async function mountSubvolumes(
  storage: GuestServices['storage'],
  volumes: readonly TreeVolume[],
  snapshot?: string,
): Promise<void> {
  for (const { volid } of volumes.filter(({ format }) => format === 'subvol'))
    await (snapshot === undefined ? storage.path(volid) : storage.imageSource(volid, snapshot));
}

/**
 * Mounts the volumes one at a time and calls `send` for each. The container must not be using the volumes,
 * unless they are read from `snapshot`.
 */
export async function forEachMountedTree<V extends TreeVolume>(
  { storage, paths }: GuestServices,
  volumes: readonly V[],
  snapshot: string | undefined,
  send: (tree: SentTree, volume: V) => Promise<void>,
): Promise<void> {
  if (volumes.length === 0) return;
  await mountSubvolumes(storage, volumes, snapshot);
  const namespace = await MountNamespace.open([], paths.lxcRun);
  try {
    for (const volume of volumes) {
      const { key, volid, format } = volume;
      const source =
        snapshot === undefined
          ? await storage.path(volid)
          : String((await storage.imageSource(volid, snapshot)).source.filename);
      const folder = namespace.folder(key);
      await namespace.mount([
        ...(await mountOf(format, source, snapshot === undefined ? 'rw' : 'ro')),
        folder,
      ]);
      try {
        await send({ namespace: namespace.pid, folder, key, isInUse: false }, volume);
      } finally {
        await namespace.unmount(folder);
      }
    }
  } finally {
    namespace.close();
  }
}

/**
 * Mounts the volumes and receives a tree on each connection to `server` while `work` runs. `work` calls
 * `drain` to stop accepting connections and wait for the open ones. Resolves once all data is on disk.
 */
export function withTreeReceiver<T>(
  services: GuestServices,
  server: Server,
  volumes: readonly TreeVolume[],
  signal: AbortSignal,
  work: (drain: () => Promise<void>) => Promise<T>,
): Promise<T> {
  return withMountedTrees(services, volumes, (placeOf) => {
    const receiver = new TreeReceiver(placeOf, signal, (error) =>
      services.log.warn({ volumes, error }, 'a tree was not received'),
    );
    server.on('secureConnection', receiver.accept);
    return work(async () => {
      server.off('secureConnection', receiver.accept);
      await receiver.drain();
    });
  });
}

/**
 * Mounts the trees and runs `work`, which can look up each tree's location by key. Resolves once all written
 * data is on disk.
 */
async function withMountedTrees<T>(
  services: GuestServices,
  trees: readonly TreeVolume[],
  work: (placeOf: (key: string) => TreePlace) => Promise<T>,
): Promise<T> {
  await mountSubvolumes(services.storage, trees);
  const namespace = await MountNamespace.open([], services.paths.lxcRun);
  const places = new Map<string, TreePlace>();
  try {
    for (const { key, volid, format } of trees) {
      const folder = namespace.folder(key);
      await namespace.mount([...(await mountOf(format, await services.storage.path(volid), 'rw')), folder]);
      places.set(key, { namespace: namespace.pid, folder });
    }
    const result = await work((key) => {
      const place = places.get(key);
      if (!place) throw new Error(`the other node has offered no volume '${key}'`);
      return place;
    });
    for (const place of places.values()) {
      await flushTree(place);
      await namespace.unmount(place.folder);
    }
    return result;
  } catch (error) {
    // Closing the namespace unmounts in the background, and those writes could follow the rollback of a replica.
    for (const { folder } of places.values()) await namespace.unmount(folder).catch(() => {});
    throw error;
  } finally {
    namespace.close();
  }
}
