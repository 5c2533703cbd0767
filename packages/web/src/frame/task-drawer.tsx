import AngleDownIcon from '@patternfly/react-icons/dist/esm/icons/angle-down-icon';
import AngleUpIcon from '@patternfly/react-icons/dist/esm/icons/angle-up-icon';
import { useState } from 'react';
import { useIsSingleNode, useTasks } from '../api/hooks.ts';
import { outcome, type Task } from '../api/rows.ts';
import { useUnseen } from '../api/visibility.ts';
import { Badge } from '../components/badge.tsx';
import { TaskState } from '../components/feedback/task-state.tsx';
import { type Notice, useNotices } from '../components/feedback/toasts.tsx';
import { Time } from '../components/time.tsx';
import { UploadList } from '../forms/upload/upload-list.tsx';
import { useT } from '../i18n/index.ts';
import { setPreferences, usePreferences } from '../util/preferences.ts';
import { describeTask } from '../util/task-text.ts';
import { useTaskLink } from './task-link.ts';

const nowSeconds = () => Math.floor(Date.now() / 1000);

/**
 * Drawer at the bottom of every page. It lists running and recent tasks, as well as failed actions that did
 * not start a task. Collapses to a single line.
 */
export function TaskDrawer() {
  const t = useT();
  const tasks = useTasks();
  const notices = useNotices();
  const { drawerOpen } = usePreferences();
  const [seenAt, setSeenAt] = useState(nowSeconds);
  const running = tasks.filter((task) => outcome(task) === 'running').length;
  const failed =
    tasks.filter((task) => outcome(task) === 'failed' && (task.endtime ?? 0) > seenAt).length +
    notices.filter((notice) => notice.at > seenAt).length;
  const latest = tasks[0];
  return (
    <section className={drawerOpen ? 'ry-drawer ry-open' : 'ry-drawer'} aria-label={t('task.panel')}>
      <UploadList />
      <button
        type="button"
        className="ry-drawer-bar"
        aria-expanded={drawerOpen}
        onClick={() => {
          setSeenAt(nowSeconds());
          setPreferences({ drawerOpen: !drawerOpen });
        }}
      >
        {drawerOpen ? <AngleDownIcon /> : <AngleUpIcon />}
        <span className="ry-drawer-title">{t('task.drawer')}</span>
        <span className={running > 0 ? 'ry-count ry-count-busy' : 'ry-count'}>
          {t('task.runningCount', { count: running })}
        </span>
        {failed > 0 ? (
          <span className="ry-count-failed">{t('task.failedCount', { count: failed })}</span>
        ) : null}
        {latest && !drawerOpen ? (
          <span className="ry-drawer-latest">
            <span className="ry-drawer-what">{describeTask(latest.type, latest.id)}</span>
            <TaskState task={latest} />
          </span>
        ) : null}
      </button>
      {drawerOpen ? <DrawerTable tasks={tasks.slice(0, 100)} notices={notices} /> : null}
    </section>
  );
}

function DrawerTable({ tasks, notices }: { tasks: readonly Task[]; notices: readonly Notice[] }) {
  const t = useT();
  const showsNode = !useIsSingleNode();
  const unseenTasks = useUnseen('tasks');
  if (tasks.length + notices.length === 0)
    return <p className="ry-drawer-empty">{unseenTasks?.title ?? t('task.none')}</p>;
  const rows = [
    ...tasks.map((task) => ({
      at: task.starttime,
      row: <TaskRow key={task.upid} task={task} showsNode={showsNode} />,
    })),
    ...notices.map((notice) => ({
      at: notice.at,
      row: <NoticeRow key={notice.id} notice={notice} showsNode={showsNode} />,
    })),
  ];
  return (
    <div className="ry-drawer-scroller" tabIndex={0} role="region" aria-label={t('task.recent')}>
      <table className="ry-table ry-drawer-table">
        <thead>
          <tr>
            <th scope="col">{t('column.task')}</th>
            <th scope="col">{t('column.status')}</th>
            <th scope="col">{t('column.started')}</th>
            {showsNode ? <th scope="col">{t('column.node')}</th> : null}
            <th scope="col">{t('column.user')}</th>
          </tr>
        </thead>
        <tbody>{rows.sort((a, b) => b.at - a.at).map(({ row }) => row)}</tbody>
      </table>
    </div>
  );
}

function TaskRow({ task, showsNode }: { task: Task; showsNode: boolean }) {
  const { open } = useTaskLink();
  return (
    <tr>
      <td>
        <button type="button" className="ry-link" onClick={() => open(task.upid)}>
          {describeTask(task.type, task.id)}
        </button>
      </td>
      <td>
        <TaskState task={task} />
      </td>
      <td>
        <Time at={task.starttime} />
      </td>
      {showsNode ? <td>{task.node}</td> : null}
      <td>{task.tokenid ? `${task.user}!${task.tokenid}` : task.user}</td>
    </tr>
  );
}

function NoticeRow({ notice, showsNode }: { notice: Notice; showsNode: boolean }) {
  const t = useT();
  return (
    <tr>
      <td>{notice.title}</td>
      <td title={notice.body}>
        <span className="ry-task-state">
          <Badge tone="bad">{t('task.failedState')}</Badge>
          <span className="ry-ellipsis ry-subtle">{notice.body}</span>
        </span>
      </td>
      <td>
        <Time at={notice.at} />
      </td>
      {showsNode ? <td /> : null}
      <td />
    </tr>
  );
}
