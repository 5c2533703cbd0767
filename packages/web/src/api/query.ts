/** Runs API queries through TanStack Query. Live events keep the cache current (see live.ts). */

import { ApiError } from '@ryokan/api/client.ts';
import type { Method, ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import {
  keepPreviousData,
  QueryClient,
  type QueryKey,
  type UseQueryResult,
  useQuery,
} from '@tanstack/react-query';
import { api } from './session.ts';

export const queryClient = new QueryClient({
  defaultOptions: {
    // The node can be reachable while the browser reports that it is offline, such as on an isolated network.
    mutations: { networkMode: 'always' },
    queries: {
      networkMode: 'always',
      // With that network mode, the default is false.
      refetchOnReconnect: true,
      staleTime: 5_000,
      refetchOnWindowFocus: false,
      retry: (count, error) => count < 2 && error instanceof ApiError && error.code === 'unavailable',
    },
  },
});

export interface QueryOptions {
  /** Set to false to disable the query. */
  readonly enabled?: boolean;
  /** Polling interval while the page is visible, or 0 to pause polling. Use only for metrics. */
  readonly everyMs?: number;
  readonly staleTime?: number;
}

/**
 * Returns the cache key of a call. It includes the parameters, which config events use to find the affected
 * queries.
 */
export function callKey(method: { readonly id: string }, params: object): QueryKey {
  return [method.id, params];
}

export const queryOf = <M extends Method>(method: M, params: ParamsOf<M>) => ({
  queryKey: callKey(method, params as object),
  queryFn: ({ signal }: { signal: AbortSignal }) => api.call(method, params, { signal }),
});

/** Starts a query before the component that needs it is rendered. */
export function prefetchCall<M extends Method>(method: M, params: ParamsOf<M>): void {
  void queryClient.prefetchQuery(queryOf(method, params));
}

/**
 * Queries an API method. If `method` depends on the guest type, the result type is the union of the VM and
 * container results.
 */
export function useCall<M extends Method>(
  method: M,
  params: ParamsOf<M>,
  options: QueryOptions = {},
): UseQueryResult<ResultOf<M>, Error> {
  return useQuery({
    ...queryOf(method, params),
    enabled: options.enabled ?? true,
    refetchInterval: options.everyMs || false,
    ...(options.staleTime === undefined ? {} : { staleTime: options.staleTime }),
    ...(options.everyMs === undefined ? {} : { placeholderData: keepPreviousData }),
  }) as UseQueryResult<ResultOf<M>, Error>;
}

/** Invalidates all cached responses of the given methods, regardless of parameters. */
export function invalidate(...methods: readonly { readonly id: string }[]): Promise<void> {
  const ids = new Set(methods.map((method) => method.id));
  return queryClient.invalidateQueries({ predicate: ({ queryKey }) => ids.has(queryKey[0] as string) });
}
