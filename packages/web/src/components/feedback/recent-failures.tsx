import { textIn } from '@ryokan/api/text.ts';
import { useTasks } from '../../api/hooks.ts';
import { outcome, type Task } from '../../api/rows.ts';
import { useUnseen } from '../../api/visibility.ts';
import { useTaskLink } from '../../frame/task-link.ts';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { describeTask } from '../../util/task-text.ts';
import { useNow } from '../../util/use-now.ts';
import { Dot } from '../badge.tsx';
import { Panel } from '../facts.tsx';
import { Time } from '../time.tsx';
import { WarningText } from './task-state.tsx';

const maxShown = 6;
const dayInSeconds = 86_400;

/** Lists tasks from the last 24 hours that failed or had warnings, with links to their logs. */
export function RecentFailures({ node }: { node?: string }) {
  const t = useT();
  const unseenFailedTasks = useUnseen('failedTasks', node);
  const now = useNow();
  const { open } = useTaskLink();
  const isRecent = (task: Task) =>
    ['failed', 'warning'].includes(outcome(task)) &&
    now - task.starttime < dayInSeconds &&
    (node === undefined || task.node === node);
  const failed = useTasks().filter(isRecent).slice(0, maxShown);
  return (
    <Panel title={t('summary.failures')}>
      {failed.length === 0 ? (
        <p className="ry-subtle">{unseenFailedTasks?.title ?? t('summary.noFailures')}</p>
      ) : (
        <ul className="ry-feed">
          {failed.map((task) => (
            <li key={task.upid}>
              <Dot tone={outcome(task) === 'failed' ? 'bad' : 'warn'} />
              <button type="button" className="ry-link" onClick={() => open(task.upid)}>
                {describeTask(task.type, task.id)}
              </button>
              <span className="ry-subtle">
                <Time at={task.starttime} />
              </span>
              <p className="ry-feed-reason">
                {outcome(task) === 'failed' ? (
                  localized(textIn(task, 'status') ?? '')
                ) : (
                  <WarningText task={task} />
                )}
              </p>
            </li>
          ))}
        </ul>
      )}
    </Panel>
  );
}
