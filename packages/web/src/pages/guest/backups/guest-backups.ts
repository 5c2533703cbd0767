import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { useQueries } from '@tanstack/react-query';
import { useOfflineNodeNames, useOnlineNodeNames, useResources } from '../../../api/hooks.ts';
import { callKey, invalidate } from '../../../api/query.ts';
import { api } from '../../../api/session.ts';
import { useVolumes, type Volume } from '../../../api/volumes.ts';
import { missingNodes } from '../missing-nodes.ts';

/** A backup and the node that can read it. */
export type GuestBackup = Volume & { readonly node: string };

export const refetchBackups = (): void => void invalidate(volumeList);

/** Returns the backups of a guest, including those that it has left on local storages of other nodes. */
export function useGuestBackups(
  node: string,
  vmid: number,
): { backups: GuestBackup[]; loaded: boolean; missing: string[] } {
  const { volumes, loaded, isError } = useVolumes(node, 'backup');
  const others = useOnlineNodeNames().filter((name) => name !== node);
  const sources = useResources().rows.flatMap(({ type, node: name = '', storage = '', shared, content }) =>
    type === 'storage' && others.includes(name) && !shared && content?.includes('backup')
      ? [{ node: name, storage, content: 'backup', vmid } as const]
      : [],
  );
  const results = useQueries({
    queries: sources.map((params) => ({
      queryKey: callKey(volumeList, params),
      queryFn: ({ signal }: { signal: AbortSignal }) => api.call(volumeList, params, { signal }),
    })),
  });
  const elsewhere = results.flatMap(({ data = [] }, index) =>
    data.map((volume) => ({ ...volume, node: sources[index]?.node ?? '' })),
  );
  const here = volumes.filter((volume) => volume.vmid === vmid).map((volume) => ({ ...volume, node }));
  const queried = [node, ...sources.map((source) => source.node)];
  const missing = missingNodes(useOfflineNodeNames(), queried, [{ isError }, ...results]);
  return { backups: [...here, ...elsewhere], loaded, missing };
}
