import { queryClient } from '../../../api/query.ts';

/** Shows the changes of other users. */
export const polled = { everyMs: 10_000 } as const;

export const refreshSdn = (): Promise<void> =>
  queryClient.invalidateQueries({ predicate: ({ queryKey }) => String(queryKey[0]).includes('.sdn.') });
