/** The system log of a node. Only the visible lines are rendered. */
import { Button, Switch } from '@patternfly/react-core';
import { nodeJournal } from '@ryokan/api/methods/node/logs.ts';
import { useVirtualizer } from '@tanstack/react-virtual';
import { useCallback, useLayoutEffect, useMemo, useRef, useState } from 'react';
import { useCall } from '../../api/query.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { Choice, SearchFilter, TimeFilter, type TimeRange } from './filters.tsx';
import type { JournalLine } from './journal-pages.ts';
import { useJournal } from './use-journal.ts';
import './logs.css';

/** Not a valid unit name, so it cannot collide with one. */
const kernel = '/kernel';

export function SystemLog({ node }: { node: string }) {
  const t = useT();
  const [search, setSearch] = useState('');
  const [unit, setUnit] = useState('');
  const [priority, setPriority] = useState('');
  const [range, setRange] = useState<TimeRange>({});
  const [follows, setFollows] = useState(true);
  const filter = useMemo(
    () => ({
      node,
      ...range,
      ...(search ? { search } : {}),
      ...(priority ? { priority } : {}),
      ...(unit === kernel ? { kernel: true } : unit ? { unit } : {}),
    }),
    [node, range, search, priority, unit],
  );
  const isOpenEnded = range.until === undefined;
  const { lines, error, retry, hasOlder, isLoadingOlder, loadOlder } = useJournal(
    filter,
    follows && isOpenEnded,
  );
  const names = useCall(
    nodeJournal,
    { node, structured: true, units: true, lastentries: 1 },
    { staleTime: 60_000 },
  );
  const units = (names.data ?? [])
    .flatMap((item) => (typeof item === 'string' ? [] : (item.names ?? [])))
    .filter((name) => /^[\w.@:-]+\.service$/.test(name));
  return (
    <div className="ry-data-table">
      <div className="ry-toolbar">
        <div className="ry-toolbar-actions ry-log-filters">
          <SearchFilter onSearch={setSearch} />
          <Choice
            label={t('logs.unit')}
            value={unit}
            onChange={setUnit}
            options={[
              ['', t('logs.allUnits')],
              [kernel, t('word.kernel')],
              ...units.map((name) => [name, name.replace(/\.service$/, '')] as const),
            ]}
          />
          <Choice
            label={t('logs.priority')}
            value={priority}
            onChange={setPriority}
            options={[
              ['', t('logs.allPriorities')],
              ['3', t('logs.errors')],
              ['4', t('logs.warnings')],
              ['5', t('logs.notices')],
            ]}
          />
          <TimeFilter onChange={setRange} />
          <Switch
            id="log-follow"
            label={t('logs.follow')}
            isChecked={follows && isOpenEnded}
            isDisabled={!isOpenEnded}
            onChange={(_, isChecked) => setFollows(isChecked)}
          />
          <Button
            variant="secondary"
            isDisabled={!hasOlder || isLoadingOlder}
            onClick={() => {
              setFollows(false);
              loadOlder();
            }}
          >
            {t('logs.older')}
          </Button>
        </div>
      </div>
      {error === undefined ? null : (
        <div className="ry-log-notice">
          <ErrorNotice error={error} onRetry={retry} />
        </div>
      )}
      {lines === undefined && error === undefined ? <Loading /> : null}
      {lines?.length === 0 ? <Empty title={t('logs.none')} /> : null}
      {lines?.length ? <Lines lines={lines} follows={follows} onScrollUp={() => setFollows(false)} /> : null}
    </div>
  );
}

const lineHeight = 20;

function Lines(props: { lines: readonly JournalLine[]; follows: boolean; onScrollUp: () => void }) {
  const t = useT();
  const { lines, follows } = props;
  const scroller = useRef<HTMLDivElement>(null);
  const previous = useRef({ firstKey: -1, top: 0 });
  const virtualizer = useVirtualizer({
    count: lines.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => lineHeight,
    getItemKey: useCallback((index: number) => lines[index]?.key ?? index, [lines]),
    overscan: 20,
  });
  const height = virtualizer.getTotalSize();
  useLayoutEffect(() => {
    const { firstKey } = previous.current;
    previous.current.firstKey = lines[0]?.key ?? -1;
    if (follows || firstKey < 0) scroller.current?.scrollTo({ top: height });
    else if (firstKey !== lines[0]?.key) {
      // Show the newest of the older lines that were just added.
      const index = lines.findIndex(({ key }) => key === firstKey);
      if (index > 0) virtualizer.scrollToIndex(index, { align: 'end' });
    }
  }, [lines, follows, height, virtualizer]);
  return (
    <div
      ref={scroller}
      className="ry-journal"
      role="region"
      aria-label={t('logs.system')}
      tabIndex={0}
      onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
        const isAtEnd = scrollHeight - scrollTop - clientHeight < 3 * lineHeight;
        if (scrollTop < previous.current.top && !isAtEnd) props.onScrollUp();
        previous.current.top = scrollTop;
      }}
    >
      <div style={{ blockSize: height }}>
        {virtualizer.getVirtualItems().map(({ index, key, start }) => (
          <div
            key={key}
            ref={virtualizer.measureElement}
            data-index={index}
            style={{ insetBlockStart: start }}
          >
            <Line line={lines[index] ?? { key: -1 }} />
          </div>
        ))}
      </div>
    </div>
  );
}

function Line({ line: { ty, t: time = 0, id, pid, p = 6, msg } }: { line: JournalLine }) {
  const t = useT();
  const format = useFormat();
  if (ty === 'reboot') return <strong>{t('word.reboot')}</strong>;
  return (
    <>
      <span className="ry-subtle">
        {format.dateTime(time / 1e6)} {id}
        {pid === undefined ? '' : `[${pid}]`}:{' '}
      </span>
      {p > 4 ? null : (
        <strong className={p === 4 ? 'ry-log-warning' : 'ry-log-error'}>
          {t(p === 4 ? 'word.warning' : 'word.error')}{' '}
        </strong>
      )}
      <span lang="en">{msg}</span>
    </>
  );
}
