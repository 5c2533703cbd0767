import { taskList } from '@ryokan/api/methods/node/tasks.ts';
import { clusterTimeline } from '@ryokan/api/methods/node/timeline.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useQueries } from '@tanstack/react-query';
import { useEffect } from 'react';
import { useOfflineNodeNames, useOnlineNodeNames } from '../../api/hooks.ts';
import { onTaskEnd } from '../../api/live.ts';
import { callKey, invalidate, useCall } from '../../api/query.ts';
import { api } from '../../api/session.ts';
import { Panel } from '../../components/facts.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { TaskTable } from '../../components/tables/task-table.tsx';
import { Time } from '../../components/time.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { mayConcern } from '../../util/task-text.ts';
import { missingNodes } from './missing-nodes.ts';
import { MissingNodesAlert } from './missing-nodes-alert.tsx';
import type { GuestTabProps } from './tab-props.ts';

/** Task history of a guest. Each node keeps the tasks that it ran, so those of earlier nodes are added. */
export default function GuestTasks({ guest: { node, vmid } }: GuestTabProps) {
  const t = useT();
  const paramsFor = (name: string) => ({ node: name, vmid, source: 'all', limit: 500 }) as const;
  const [online, offline] = [useOnlineNodeNames(), useOfflineNodeNames()];
  const primary = offline.includes(node) ? (online[0] ?? node) : node;
  const answer = useCall(taskList, paramsFor(primary), { staleTime: 0 });
  const others = online.filter((name) => name !== primary);
  const results = useQueries({
    queries: others.map((name) => ({
      queryKey: callKey(taskList, paramsFor(name)),
      queryFn: ({ signal }: { signal: AbortSignal }) => api.call(taskList, paramsFor(name), { signal }),
    })),
  });
  const elsewhere = results.flatMap((result) => result.data ?? []);
  const missing = missingNodes(offline, others, results);
  useEffect(() => onTaskEnd((task) => void (mayConcern(task, vmid) && invalidate(taskList))), [vmid]);
  return (
    <Loaded answer={answer}>
      {(tasks) => (
        <>
          <MissingNodesAlert nodes={missing} />
          <JobResults vmid={vmid} />
          <TaskTable
            tasks={[...tasks, ...elsewhere].sort((a, b) => b.starttime - a.starttime)}
            label={t('tab.tasks')}
          />
        </>
      )}
    </Loaded>
  );
}

const shownResults = 10;

/** A user who may not see the task of a backup or snapshot job gets only its result for this guest. The timeline has all results. */
function JobResults({ vmid }: { vmid: number }) {
  const t = useT();
  const { data } = useCall(clusterTimeline, { vmid, kind: 'task' }, { staleTime: 0 });
  const results = data?.entries.filter(({ task }) => !task).slice(0, shownResults) ?? [];
  if (results.length === 0) return null;
  return (
    <Panel title={t('guest.jobResults')}>
      {results.map((entry) => (
        <p key={entry.id}>
          {localized(textIn(entry, 'text') ?? entry.text)} (<Time at={entry.time / 1000} />)
        </p>
      ))}
    </Panel>
  );
}
