/** The timeline of the cluster, or of one guest. */
import './logs.css';
import { Button } from '@patternfly/react-core';
import { clusterTimeline, type TimelineEntry, timelineKinds } from '@ryokan/api/methods/node/timeline.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useInfiniteQuery } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { onTaskEnd } from '../../api/live.ts';
import { callKey, invalidate } from '../../api/query.ts';
import { api } from '../../api/session.ts';
import { openUndo } from '../../api/undo.ts';
import { Badge } from '../../components/badge.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { TaskState } from '../../components/feedback/task-state.tsx';
import { useTaskLink } from '../../frame/task-link.ts';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { describeTask, mayConcern } from '../../util/task-text.ts';
import { useFormat } from '../../util/use-format.ts';
import { Choice, TimeFilter, type TimeRange } from './filters.tsx';

const kindKeys = {
  task: 'column.task',
  config: 'timeline.config',
  ha: 'timeline.ha',
  cluster: 'timeline.cluster',
  finding: 'timeline.finding',
} as const;

export default function Timeline({ guest }: { readonly guest?: { readonly vmid: number } }) {
  const t = useT();
  const [choice, setChoice] = useState('');
  const [range, setRange] = useState<TimeRange>({});
  const kind = timelineKinds.find((known) => known === choice);
  const params = { ...range, ...(kind ? { kind } : {}), ...(guest ? { vmid: guest.vmid } : {}) };
  const query = useInfiniteQuery({
    queryKey: callKey(clusterTimeline, params),
    initialPageParam: '',
    queryFn: ({ pageParam: before, signal }) =>
      api.call(clusterTimeline, { ...params, ...(before ? { before } : {}) }, { signal }),
    getNextPageParam: ({ next }) => next,
    staleTime: 0,
    refetchInterval: 15_000,
  });
  const vmid = guest?.vmid;
  useEffect(
    () => onTaskEnd((task) => void (vmid && mayConcern(task, vmid) && invalidate(clusterTimeline))),
    [vmid],
  );
  const missing = [...new Set(query.data?.pages.flatMap((page) => page.missing))];
  const kinds = timelineKinds.filter((known) => !guest || known !== 'cluster');
  return (
    <>
      <div className="ry-toolbar">
        <div className="ry-toolbar-actions ry-timeline-filters">
          <Choice
            label={t('timeline.kind')}
            value={choice}
            onChange={setChoice}
            options={[['', t('timeline.all')], ...kinds.map((known) => [known, t(kindKeys[known])] as const)]}
          />
          <TimeFilter onChange={setRange} />
        </div>
      </div>
      {missing.length === 0 ? null : (
        <div className="ry-log-notice">
          <Alert
            variant="warning"
            isInline
            isPlain
            title={t('timeline.missing', { nodes: missing.join(', ') })}
          />
        </div>
      )}
      <Loaded answer={query}>
        {({ pages }) =>
          pages[0]?.entries.length === 0 ? (
            <Empty of="events" title={t('logs.none')}>
              {t('timeline.noneBody')}
            </Empty>
          ) : (
            <ol className="ry-timeline" aria-label={t('tab.timeline')}>
              {pages.flatMap(({ entries }) => entries.map((entry) => <Entry key={entry.id} entry={entry} />))}
            </ol>
          )
        }
      </Loaded>
      {query.hasNextPage ? (
        <div className="ry-toolbar">
          <Button
            variant="secondary"
            isDisabled={query.isFetchingNextPage}
            onClick={() => void query.fetchNextPage()}
          >
            {t('logs.older')}
          </Button>
        </div>
      ) : null}
    </>
  );
}

/** Longer lists of changes are collapsed. */
const maxOpenChanges = 6;

function Entry({ entry }: { entry: TimelineEntry }) {
  const t = useT();
  const format = useFormat();
  const { open } = useTaskLink();
  const { time, kind, severity, task, changes = [], user, node, undo, 'present-vmid': vmid } = entry;
  const lines = <pre lang="en">{changes.join('\n')}</pre>;
  return (
    <li>
      <time className="ry-subtle" dateTime={new Date(time).toISOString()}>
        {format.dateTime(time / 1000)}
      </time>
      <span className="ry-subtle">{t(kindKeys[kind])}</span>
      <div>
        <div className="ry-timeline-text">
          {task ? (
            <>
              <button type="button" className="ry-link" onClick={() => open(task.upid)}>
                {describeTask(task.type, task.id)}
              </button>
              <TaskState task={task} />
            </>
          ) : (
            <>
              {severity === 'warning' ? <Badge tone="warn">{t('word.warning')}</Badge> : null}
              {severity === 'error' ? <Badge tone="bad">{t('word.error')}</Badge> : null}
              <span lang={entry.texts ? undefined : 'en'}>{localized(textIn(entry, 'text') ?? '')}</span>
            </>
          )}
          {vmid === undefined ? null : (
            <span className="ry-subtle">{t('timeline.presentVmid', { vmid: String(vmid) })}</span>
          )}
          {undo === undefined ? null : (
            <button type="button" className="ry-link" onClick={() => openUndo([undo])}>
              {t('undo.action')}
            </button>
          )}
        </div>
        {changes.length > maxOpenChanges ? (
          <details>
            <summary>{t('timeline.changes', { lines: changes.length })}</summary>
            {lines}
          </details>
        ) : (
          changes.length > 0 && lines
        )}
      </div>
      <span className="ry-subtle" lang="en">
        {[user, node].filter(Boolean).join(', ')}
      </span>
    </li>
  );
}
