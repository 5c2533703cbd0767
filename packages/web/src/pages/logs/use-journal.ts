/** Loads the system log in pages, and follows its end. */
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { nodeJournal } from '@ryokan/api/methods/node/logs.ts';
import { useEffect, useMemo, useState } from 'react';
import { api } from '../../api/session.ts';
import { type JournalState, pageOf, pageSize, withNewer, withOlder } from './journal-pages.ts';

export type JournalFilter = Pick<
  ParamsOf<typeof nodeJournal>,
  'node' | 'search' | 'unit' | 'kernel' | 'priority' | 'since' | 'until'
>;

const followIntervalMs = 1000;

type Cursors = Pick<ParamsOf<typeof nodeJournal>, 'startcursor' | 'endcursor'>;

function read(
  filter: JournalFilter,
  cursors: Cursors,
  signal: AbortSignal,
): Promise<ResultOf<typeof nodeJournal>> {
  return api.call(
    nodeJournal,
    { ...filter, ...cursors, structured: true, lastentries: pageSize },
    { signal },
  );
}

/** `filter` must keep its identity for as long as its values do. */
export function useJournal(filter: JournalFilter, follows: boolean) {
  const [loaded, setLoaded] = useState<{ filter: JournalFilter; state: JournalState }>();
  const [failure, setFailure] = useState<{ filter: JournalFilter; error: unknown }>();
  const [olderFor, setOlderFor] = useState<JournalFilter>();
  const state = loaded?.filter === filter ? loaded.state : undefined;
  const error = failure?.filter === filter ? failure.error : undefined;
  const isLoadingOlder = olderFor === filter;

  // One request runs at a time. Each response changes the state, which schedules the next request.
  useEffect(() => {
    if (error !== undefined || (state && !follows && !isLoadingOlder)) return undefined;
    const stop = new AbortController();
    const next = async (): Promise<JournalState> => {
      if (!state) return withOlder(undefined, pageOf(await read(filter, {}, stop.signal)));
      if (isLoadingOlder)
        return withOlder(state, pageOf(await read(filter, { endcursor: state.first }, stop.signal)));
      if (document.hidden) return { ...state };
      return withNewer(state, pageOf(await read(filter, { startcursor: state.last }, stop.signal)));
    };
    const load = () =>
      next().then(
        (result) => {
          if (stop.signal.aborted) return;
          setLoaded({ filter, state: result });
          setOlderFor(undefined);
        },
        (cause: unknown) => void (stop.signal.aborted || setFailure({ filter, error: cause })),
      );
    const timer = setTimeout(load, state && !isLoadingOlder && !state.hasNewer ? followIntervalMs : 0);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [filter, state, follows, isLoadingOlder, error]);

  const pages = state?.pages;
  return {
    lines: useMemo(() => pages?.flatMap((page) => page.lines), [pages]),
    hasOlder: state?.hasOlder === true,
    isLoadingOlder,
    loadOlder: () => setOlderFor(filter),
    error,
    retry: () => setFailure(undefined),
  };
}
