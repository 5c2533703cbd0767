/** Hooks for the lists that the app shell always keeps loaded and for queries that many pages share. */
import { clusterNextid, clusterResources, clusterTasks } from '@ryokan/api/methods/cluster/cluster.ts';
import { type UseQueryResult, useQuery } from '@tanstack/react-query';
import { useEffect, useMemo, useState } from 'react';
import { type GuestRef, kindOf } from './guest-kinds.ts';
import { queryOf, useCall } from './query.ts';
import { type Guest, isGuest, type Resource, type Task } from './rows.ts';

const live = { staleTime: Number.POSITIVE_INFINITY } as const;
const none: never[] = [];

export function useResources(): { rows: readonly Resource[]; loaded: boolean; error: Error | null } {
  const { data, error } = useCall(clusterResources, {}, live);
  return { rows: data ?? none, loaded: data !== undefined, error };
}

export function useTasks(): readonly Task[] {
  return useCall(clusterTasks, {}, live).data ?? none;
}

export function useGuest(vmid: number): { guest: Guest | undefined; loaded: boolean } {
  const { rows, loaded } = useResources();
  const guest = useMemo(
    () => rows.find((row): row is Guest => isGuest(row) && row.vmid === vmid),
    [rows, vmid],
  );
  return { guest, loaded };
}

/**
 * Returns a free VMID to propose, never one from the cache. It is polled, because no event reports a guest that
 * the user may not see. Set `isInUse` while the guest is being created, so that the form keeps showing its VMID.
 */
export function useNextVmid(isInUse = false): number | undefined {
  const options = { enabled: !isInUse, staleTime: 0, everyMs: 5_000 };
  const { data, isSuccess, isFetchedAfterMount, refetch } = useCall(clusterNextid, {}, options);
  const [vmid, setVmid] = useState<number>();
  if (!isInUse && isSuccess && isFetchedAfterMount && !Object.is(vmid, Number(data))) setVmid(Number(data));
  const isTaken = useGuest(vmid ?? 0).guest !== undefined && !isInUse;
  useEffect(() => {
    if (isTaken) void refetch();
  }, [isTaken, refetch]);
  return vmid;
}

const hasOneNode = (rows: readonly Resource[]) => new Set(rows.flatMap(({ node }) => node ?? [])).size === 1;

/** Whether all resources are on one node. Unlike `useResources`, it does not render at each live event. */
export function useIsSingleNode(): boolean {
  return useQuery({ ...queryOf(clusterResources, {}), ...live, select: hasOneNode }).data ?? false;
}

/** Returns the node names, online nodes first. */
export function useNodeNames(): string[] {
  const { rows } = useResources();
  return useMemo(
    () =>
      rows
        .filter((row) => row.type === 'node' && row.node !== undefined)
        .sort(
          (a, b) =>
            Number(b.status === 'online') - Number(a.status === 'online') ||
            ((a.node ?? '') < (b.node ?? '') ? -1 : 1),
        )
        .map((row) => row.node as string),
    [rows],
  );
}

/** Returns the guest's running tasks. The guest counts as busy while it has any. */
export function useRunningTasks(vmid: number): Task[] {
  const tasks = useTasks();
  return useMemo(
    () => tasks.filter((task) => task.endtime === undefined && task.id === String(vmid)),
    [tasks, vmid],
  );
}

/** A guest config as returned by the API. Values are numbers, strings or property strings. */
export type Config = Readonly<Record<string, unknown>> & { readonly digest: string };

export function useGuestConfig(guest: GuestRef): UseQueryResult<Config, Error> {
  const { node, vmid } = guest;
  return useCall(kindOf(guest).config, { node, vmid }) as UseQueryResult<Config, Error>;
}

export function useOfflineNodeNames(): string[] {
  const { rows } = useResources();
  return rows.flatMap(({ type, status, node }) =>
    type === 'node' && status !== 'online' && node ? [node] : [],
  );
}

export function useOnlineNodeNames(): string[] {
  const { rows } = useResources();
  return rows.flatMap(({ type, status, node }) =>
    type === 'node' && status === 'online' && node ? [node] : [],
  );
}
