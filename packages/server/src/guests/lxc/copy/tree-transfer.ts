/** Mounts the target volumes of incoming file trees in a private namespace that only rsync uses. */
import type { GuestServices } from '../../core/guest-services.ts';
import { MountNamespace } from '../volumes/mount-namespace.ts';
import { mountOf } from './fill-volume.ts';
import { flushTree, type TreePlace } from './rsync.ts';

export interface IncomingTree {
  readonly key: string;
  readonly volid: string;
  readonly format: string;
}

/**
 * Mounts the trees and runs `work`, which can look up each tree's location by key. Resolves once all written
 * data is on disk.
 */
export async function withMountedTrees<T>(
  services: GuestServices,
  trees: readonly IncomingTree[],
  work: (placeOf: (key: string) => TreePlace) => Promise<T>,
): Promise<T> {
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
  } finally {
    namespace.close();
  }
}
