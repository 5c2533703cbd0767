/** Hooks for a node's storages and their volumes. */

import type { ResultOf } from '@ryokan/api/method.ts';
import { nodeStorageList, volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { backupTargetsLast } from '@ryokan/api/util/storage-ranking.ts';
import { useQueries } from '@tanstack/react-query';
import { createsVolumes } from '../forms/wizard/storage-order.ts';
import { isWritableStorage } from '../util/storage-type.ts';
import { useCan } from './privileges.ts';
import { callKey, useCall } from './query.ts';
import { api } from './session.ts';

export type NodeStorage = ResultOf<typeof nodeStorageList>[number];
export type Volume = ResultOf<typeof volumeList>[number];
export type ContentType = 'images' | 'iso' | 'vztmpl' | 'backup' | 'snippets' | 'import' | 'rootdir';

/** Returns the node's active storages that allow the given content type, and the names of the inactive ones. */
export function useStorages(
  node: string,
  content: ContentType,
): { storages: readonly NodeStorage[]; inactive: readonly string[]; loaded: boolean } {
  const { data } = useCall(
    nodeStorageList,
    { node, content, enabled: true, format: true },
    { enabled: node !== '' },
  );
  return {
    storages: data?.filter((storage) => storage.active !== 0) ?? [],
    inactive: data?.flatMap(({ storage, active }) => (active === 0 ? storage : [])) ?? [],
    loaded: data !== undefined,
  };
}

export const diskContentOf = ({ type }: { readonly type: string }) => (type === 'lxc' ? 'rootdir' : 'images');

/** Returns the storages on which the user can create a volume with this content. */
export function useTargetStorages(node: string, content: ContentType) {
  const can = useCan();
  const { storages, loaded } = useStorages(node, content);
  const privilege = ['images', 'rootdir', 'backup'].includes(content)
    ? 'Datastore.AllocateSpace'
    : 'Datastore.AllocateTemplate';
  const usable = storages.filter(
    (entry) =>
      isWritableStorage(entry) && createsVolumes(entry) && can(`/storage/${entry.storage}`, privilege),
  );
  return { storages: ['images', 'rootdir'].includes(content) ? backupTargetsLast(usable) : usable, loaded };
}

/** Returns the volumes of the given content type from all storages of the node. */
export function useVolumes(
  node: string,
  content: ContentType,
): {
  volumes: readonly Volume[];
  loaded: boolean;
  /** Whether every storage has been listed, and no newer list is on its way. */
  isComplete: boolean;
  isError: boolean;
  refetch: () => void;
} {
  const { storages, loaded } = useStorages(node, content);
  return useQueries({
    queries: storages.map(({ storage }) => ({
      queryKey: callKey(volumeList, { node, storage, content }),
      queryFn: ({ signal }: { signal: AbortSignal }) =>
        api.call(volumeList, { node, storage, content }, { signal }),
    })),
    combine: (results) => ({
      volumes: results.flatMap((result) => result.data ?? []),
      // Show the volumes that have already loaded without waiting for a slow storage.
      loaded:
        loaded &&
        (results.every((result) => !result.isPending) || results.some((result) => result.data?.length)),
      isComplete: loaded && results.every((result) => result.isSuccess && !result.isFetching),
      isError: results.some((result) => result.isError),
      refetch: () => {
        for (const result of results) void result.refetch();
      },
    }),
  });
}

/** Returns whether a verification has found the backup, or a chunk that it needs, damaged. */
export const isDamaged = ({ damaged, verification }: Volume): boolean =>
  Boolean(damaged) || verification?.state === 'failed';

/** Returns the file name of a volume ID, such as `debian.iso` for `local:iso/debian.iso`. */
export function volumeName(volid: string): string {
  return volid.slice(Math.max(volid.lastIndexOf('/'), volid.indexOf(':')) + 1);
}
