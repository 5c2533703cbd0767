import { taskList } from '@ryokan/api/methods/node/tasks.ts';
import { useEffect } from 'react';
import { onTaskEnd } from '../../api/live.ts';
import { useCall } from '../../api/query.ts';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { TaskTable } from '../../components/tables/task-table.tsx';
import { useT } from '../../i18n/index.ts';

/** Task history of a node. It goes further back than the task drawer. */
export default function NodeTasks({ node }: { node: string }) {
  const t = useT();
  const answer = useCall(taskList, { node, source: 'all', limit: 500 });
  const { refetch } = answer;
  useEffect(
    () =>
      onTaskEnd((task) => {
        if (task.node === node) void refetch();
      }),
    [node, refetch],
  );
  return <Loaded answer={answer}>{(tasks) => <TaskTable tasks={tasks} label={t('tab.tasks')} />}</Loaded>;
}
