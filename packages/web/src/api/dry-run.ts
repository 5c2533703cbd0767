/** Asks the server what the requests of a dialog would do. */
import { type ConsequenceReport, groupConsequences, isSurprising } from '@ryokan/api/dry-run/consequences.ts';
import { useQuery } from '@tanstack/react-query';
import { queryClient } from './query.ts';
import type { ApiRequest } from './request.ts';
import { api } from './session.ts';

const maxConcurrentRequests = 4;
/** A storage that hangs must not keep the user from removing it. */
const maxWaitMs = 10_000;

async function dryRuns(requests: readonly ApiRequest[], signal: AbortSignal): Promise<ConsequenceReport[]> {
  const reports: ConsequenceReport[] = [];
  const queue = requests.entries();
  const work = async () => {
    for (const [index, { method, params }] of queue) {
      const report = await api.call(method, { ...params, 'dry-run': true }, { signal });
      reports[index] = { blocked: [], ...(report as Partial<ConsequenceReport>) };
    }
  };
  await Promise.all(Array.from({ length: maxConcurrentRequests }, work));
  return reports;
}

export function useDryRun(requests: readonly ApiRequest[]) {
  const query = {
    // Serialize the parameters so that events for a guest with the same VMID do not invalidate this query.
    queryKey: ['dry-run', JSON.stringify(requests.map(({ method, params }) => [method.id, params]))],
    queryFn: ({ signal }: { signal: AbortSignal }) => dryRuns(requests, signal),
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    retry: false,
  };
  const { data, error, isLoading } = useQuery({ ...query, enabled: requests.length > 0 });
  return {
    reports: data ?? [],
    error,
    isLoading,
    /** Waits for the reports, and resolves to true if the user should read them before the requests are sent. */
    async waitForSurprise(): Promise<boolean> {
      const timeout = new Promise<never[]>((resolve) => setTimeout(resolve, maxWaitMs, []));
      const reports = await Promise.race([queryClient.fetchQuery(query).catch(() => []), timeout]);
      return isSurprising(groupConsequences(reports));
    },
  };
}
