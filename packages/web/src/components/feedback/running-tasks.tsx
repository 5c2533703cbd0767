import { Button } from '@patternfly/react-core';
import { taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { useState } from 'react';
import { useRunningTasks } from '../../api/hooks.ts';
import type { Task } from '../../api/rows.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { useT } from '../../i18n/index.ts';
import { describeTask } from '../../util/task-text.ts';
import { TaskState } from './task-state.tsx';

/** Shows a guest's running tasks with their progress and a stop button. */
export function RunningTasks({ tasks }: { tasks: readonly Task[] }) {
  return tasks.map((task) => <RunningTask key={task.upid} task={task} />);
}

/** Returns the guest's running tasks of the given types. */
export function useTasksOf(vmid: number, types: ReadonlySet<string>): Task[] {
  return useRunningTasks(vmid).filter((task) => types.has(task.type));
}

function RunningTask({ task }: { task: Task }) {
  const t = useT();
  const [stopping, setStopping] = useState(false);
  const { node, upid } = task;
  const description = describeTask(task.type, task.id);
  const stop = async () => {
    setStopping(true);
    const accepted = await run(t('task.stopFailed'), () =>
      api.call(taskStop, { node, upid }).then(() => true),
    );
    if (!accepted) setStopping(false);
  };
  return (
    <span className="ry-inline-list" role="status">
      {description} <TaskState task={task} />
      <Button
        variant="link"
        size="sm"
        isInline
        isDisabled={stopping}
        aria-label={`${t('task.stop')}: ${description}`}
        onClick={() => void stop()}
      >
        {t('task.stop')}
      </Button>
    </span>
  );
}
