/** The part of the system log that the browser holds. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeJournal } from '@ryokan/api/methods/node/logs.ts';

type Items = ResultOf<typeof nodeJournal>;
export type JournalLine = Exclude<Items[number], string> & { readonly key: number };

export interface JournalPage {
  readonly lines: readonly JournalLine[];
  /** Cursors. They are empty if the log is. */
  readonly first: string;
  readonly last: string;
}

export interface JournalState extends Omit<JournalPage, 'lines'> {
  readonly pages: readonly JournalPage[];
  readonly hasOlder: boolean;
  readonly hasNewer: boolean;
}

export const pageSize = 500;
/** Following drops the oldest pages beyond this number of lines. They can be loaded again. */
export const maxFollowedLines = 10_000;

let nextKey = 0;

export function pageOf(items: Items): JournalPage {
  const records = items.filter((item) => typeof item !== 'string');
  const cursors = records.filter(({ ty }) => ty === 'cursor');
  return {
    lines: records
      .filter(({ ty }) => ty === undefined || ty === 'reboot')
      .map((line) => ({ ...line, key: nextKey++ })),
    first: cursors[0]?.c ?? '',
    last: cursors.at(-1)?.c ?? '',
  };
}

export const withOlder = (state: JournalState | undefined, page: JournalPage): JournalState => ({
  pages: [page, ...(state?.pages ?? [])],
  first: page.first,
  last: state?.last ?? page.last,
  hasOlder: page.lines.length >= pageSize,
  hasNewer: false,
});

export function withNewer(state: JournalState, page: JournalPage): JournalState {
  const followed = { ...state, last: page.last, hasNewer: page.lines.length >= pageSize };
  if (page.lines.length === 0) return followed;
  const pages = [...state.pages, page];
  let count = pages.reduce((sum, { lines }) => sum + lines.length, 0);
  if (count <= maxFollowedLines) return { ...followed, pages };
  while (count > maxFollowedLines) count -= pages.shift()?.lines.length ?? count;
  return { ...followed, pages, first: pages[0]?.first ?? page.first, hasOlder: true };
}
