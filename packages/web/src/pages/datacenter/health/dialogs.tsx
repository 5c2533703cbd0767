import {
  healthHeartbeat,
  healthHeartbeatDelete,
  healthHeartbeatSet,
  healthMute,
  healthReport,
  healthSummary,
  healthSummaryDelete,
  healthSummarySet,
} from '@ryokan/api/methods/cluster/health.ts';
import { textIn } from '@ryokan/api/text.ts';
import type { ReactNode } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { Facts } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { isSchedule, ScheduleField } from '../../../forms/schedule-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import { type Finding, SeverityBadge, useReport } from './severity.tsx';

function shown(found: Finding, key: 'text' | 'evidence' | 'remedy'): string | undefined {
  const text = textIn(found, key);
  return text === undefined ? undefined : localized(text);
}

/** Shows each finding of a group in full. `actions` renders the buttons of one finding. */
export function DetailsDialog(props: {
  findings: readonly Finding[];
  actions: (found: Finding) => ReactNode;
  onClose: () => void;
}) {
  const t = useT();
  const format = useFormat();
  return (
    <Dialog title={t('word.details')} size="medium" onClose={props.onClose}>
      {props.findings.map((found) => (
        <div key={found.id} className="ry-finding-details">
          <Facts
            rows={[
              [t('findings.finding'), shown(found, 'text')],
              [t('findings.severity'), <SeverityBadge key="severity" level={found.severity} />],
              [t('findings.evidence'), shown(found, 'evidence')],
              [t('findings.remedy'), shown(found, 'remedy')],
              [t('column.node'), found.node],
              [t('findings.since'), found.since > 0 ? format.dateTime(found.since) : undefined],
              [t('findings.mutedUntil'), found['muted-until'] && format.dateTime(found['muted-until'])],
              [t('column.id'), found.id],
            ]}
          />
          <div className="ry-finding-line">{props.actions(found)}</div>
        </div>
      ))}
    </Dialog>
  );
}

const durations = [
  ['findings.for.hours', 4],
  ['findings.for.day', 24],
  ['findings.for.week', 7 * 24],
  ['findings.for.month', 30 * 24],
  ['findings.for.year', 365 * 24],
] as const;

export function MuteDialog(props: { findings: readonly Finding[]; text: string; onClose: () => void }) {
  const { text, onClose } = props;
  const t = useT();
  // A finding may be resolved while the dialog is open, and the server refuses to mute it then.
  const current = useReport().data?.findings ?? props.findings;
  const findings = current.filter(({ id }) => props.findings.some((found) => found.id === id));
  const checks: Check[] = [];
  if (findings.length === 0) checks.push({ state: 'error', text: t('check.muteGone') });
  if (findings.some(({ severity }) => severity === 'danger'))
    checks.push({ state: 'warning', text: t('check.muteDanger') });
  const [{ hours, comment }, bind] = useFields({ hours: String(7 * 24), comment: '' });
  return (
    <FormDialog
      title={t('findings.muteTitle')}
      submit={t('findings.mute')}
      rules={rulesOf(healthMute)}
      checks={checks}
      onClose={onClose}
      request={findings.map(({ id }) =>
        requestOf(healthMute, { id, hours: Number(hours), comment: comment.trim() || undefined }),
      )}
      refresh={[healthReport]}
    >
      <p>{text}</p>
      <SelectField
        {...bind('hours')}
        label={t('findings.muteFor')}
        help={t('findings.muteAbout')}
        choices={durations.map(([key, value]) => ({ value: String(value), label: t(key) }))}
      />
      <TextField {...bind('comment')} label={t('word.reason')} />
    </FormDialog>
  );
}

export function SummaryDialog({ onClose }: { onClose: () => void }) {
  const answer = useCall(healthSummary, {});
  if (answer.isPending) return null;
  return (
    <Loaded answer={answer}>{({ schedule }) => <SummaryForm saved={schedule} onClose={onClose} />}</Loaded>
  );
}

function SummaryForm({ saved, onClose }: { saved: string | undefined; onClose: () => void }) {
  const t = useT();
  const [{ isOn }, bind] = useFields({ isOn: saved !== undefined });
  const [schedule, setSchedule] = useShownState(isOn, saved ?? 'mon 08:00');
  return (
    <FormDialog
      title={t('findings.summary')}
      ready={!isOn || isSchedule(schedule)}
      onClose={onClose}
      request={
        isOn ? requestOf(healthSummarySet, { schedule: schedule.trim() }) : requestOf(healthSummaryDelete, {})
      }
      refresh={[healthSummary]}
    >
      <CheckField
        {...bind('isOn', 'summary')}
        label={t('findings.summaryOn')}
        help={t('findings.summaryAbout')}
      />
      {isOn ? (
        <ScheduleField
          id="schedule"
          value={schedule}
          onChange={setSchedule}
          suggestions={['mon 08:00', '08:00']}
        />
      ) : null}
    </FormDialog>
  );
}

export function HeartbeatDialog({ onClose }: { onClose: () => void }) {
  const answer = useCall(healthHeartbeat, {});
  if (answer.isPending) return null;
  return (
    <Loaded answer={answer}>{({ server }) => <HeartbeatForm server={server} onClose={onClose} />}</Loaded>
  );
}

function HeartbeatForm({ server, onClose }: { server: string | undefined; onClose: () => void }) {
  const t = useT();
  const [{ isOn }, bind] = useFields({ isOn: server !== undefined });
  const [url, setUrl] = useShownState<string>(isOn, '');
  return (
    <FormDialog
      title={t('findings.heartbeat')}
      ready={!isOn || server !== undefined || url.trim() !== ''}
      onClose={onClose}
      request={
        isOn
          ? url.trim() !== '' && requestOf(healthHeartbeatSet, { url: url.trim() })
          : requestOf(healthHeartbeatDelete, {})
      }
      refresh={[healthHeartbeat, healthReport]}
    >
      <CheckField
        {...bind('isOn', 'heartbeat')}
        label={t('findings.heartbeatOn')}
        help={t('findings.heartbeatAbout')}
      />
      {isOn ? (
        <TextField
          id="url"
          label={t('findings.heartbeatUrl')}
          help={server && t('findings.heartbeatSaved', { server })}
          value={url}
          onChange={setUrl}
        />
      ) : null}
    </FormDialog>
  );
}
