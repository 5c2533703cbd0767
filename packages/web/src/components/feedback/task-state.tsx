import { taskLog } from '@ryokan/api/methods/node/tasks.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useCall } from '../../api/query.ts';
import { outcome, type Task } from '../../api/rows.ts';
import { useT } from '../../i18n/index.ts';
import { localized, localizedLine } from '../../i18n/messages.ts';
import { warningsIn } from '../../util/task-text.ts';
import { useFormat } from '../../util/use-format.ts';
import { Badge } from '../badge.tsx';
import { Measure } from '../charts/measure.tsx';

type TaskStateFields = Pick<Task, 'endtime' | 'status' | 'progress' | 'note' | 'texts'> &
  Partial<Pick<Task, 'upid' | 'node'>>;

/** Shows a task's status badge, followed by its progress or failure reason. */
export function TaskState({ task }: { task: TaskStateFields }) {
  const t = useT();
  switch (outcome(task)) {
    case 'running':
      return <RunningState task={task} />;
    case 'ok':
      return <Badge tone="good">{t('task.ok')}</Badge>;
    case 'warning':
      return (
        <span className="ry-task-state">
          <Badge tone="warn">{t('state.attention')}</Badge>
          {task.upid && task.node ? (
            <span className="ry-ellipsis ry-subtle">
              <WarningText task={{ upid: task.upid, node: task.node }} />
            </span>
          ) : null}
        </span>
      );
    case 'failed': {
      const reason = localized(textIn(task, 'status') ?? '');
      return (
        <span className="ry-task-state" title={reason}>
          <Badge tone="bad">{t('task.failedState')}</Badge>
          <span className="ry-ellipsis ry-subtle">{reason}</span>
        </span>
      );
    }
    default:
      return <Badge tone="quiet">{t('task.unknown')}</Badge>;
  }
}

function RunningState({ task }: { task: TaskStateFields }) {
  const t = useT();
  const format = useFormat();
  return (
    <span className="ry-task-state">
      <Badge tone="info" busy>
        {t('task.running')}
      </Badge>
      {task.progress === undefined ? null : (
        <>
          <Measure text={format.percent(task.progress)} />
          <span className="ry-meter-bar" aria-hidden>
            <span style={{ inlineSize: `${task.progress * 100}%` }} />
          </span>
        </>
      )}
      {task.note ? (
        <span className="ry-ellipsis ry-subtle">{localizedLine(textIn(task, 'note') ?? '')}</span>
      ) : null}
    </span>
  );
}

/** Shows the first warning of a finished task. The text has to be fetched from the task log. */
export function WarningText({ task: { upid, node } }: { task: Pick<Task, 'upid' | 'node'> }) {
  const { data } = useCall(
    taskLog,
    { node, upid, start: 0, limit: 0, texts: true },
    { staleTime: Number.POSITIVE_INFINITY },
  );
  const text = localized(warningsIn(data ?? [])[0] ?? '');
  return <span title={text}>{text}</span>;
}
