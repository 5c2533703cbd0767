import { Button } from '@patternfly/react-core';
import { cephSetHealthMute } from '@ryokan/api/methods/ceph/status.ts';
import type { CephSummary } from '@ryokan/api/methods/ceph/summary.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { requestOf } from '../../api/request.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Panel } from '../../components/facts.tsx';
import { useFields } from '../../forms/core/use-fields.ts';
import { SelectField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { refreshCeph, useCeph } from './use-ceph.ts';

type Problem = CephSummary['problems'][number];

const levels = {
  ok: ['good', 'ceph.healthy'],
  info: ['info', 'ceph.note'],
  warning: ['warn', 'state.attention'],
  danger: ['bad', 'ceph.danger'],
  unknown: ['quiet', 'state.unknown'],
} as const;

function LevelBadge({ level }: { level: keyof typeof levels }) {
  const t = useT();
  const [tone, label] = levels[level];
  return <Badge tone={tone}>{t(label)}</Badge>;
}

/** Shows the health of Ceph in plain words, and each problem with its remedy. */
export function HealthPanel() {
  const t = useT();
  const { summary } = useCeph();
  const [muting, setMuting] = useState<Problem>();
  return (
    <Panel title={t('tab.health')} actions={<LevelBadge level={summary.health} />}>
      <div className="ry-ceph-stack">
        <p role="status">{localized(textIn(summary, 'text') ?? '')}</p>
        {summary.problems.map((problem) => (
          <ProblemItem
            key={problem.code + problem.text}
            problem={problem}
            onMute={() => setMuting(problem)}
          />
        ))}
      </div>
      {muting ? <MuteDialog problem={muting} onClose={() => setMuting(undefined)} /> : null}
    </Panel>
  );
}

function ProblemItem({ problem, onMute }: { problem: Problem; onMute: () => void }) {
  const t = useT();
  const { mayModify } = useCeph();
  const { code, muted, summary, details } = problem;
  const remedy = textIn(problem, 'remedy');
  const unmute = () =>
    void run(t('config.failed'), () => api.call(cephSetHealthMute, { code, value: false })).then(refreshCeph);
  const action = t(muted ? 'ceph.unmute' : 'ceph.mute');
  return (
    <div className="ry-ceph-problem">
      <div className="ry-ceph-line">
        {muted ? <Badge tone="quiet">{t('ceph.muted')}</Badge> : <LevelBadge level={problem.severity} />}
        <strong>{localized(textIn(problem, 'text') ?? '')}</strong>
        {mayModify && problem.mutable ? (
          <Button
            variant="link"
            size="sm"
            aria-label={`${action}: ${code}`}
            onClick={muted ? unmute : onMute}
          >
            {action}
          </Button>
        ) : null}
      </div>
      {remedy ? <p>{localized(remedy)}</p> : null}
      {summary || details.length > 0 ? (
        <details>
          <summary>{t('ceph.ownMessage', { code })}</summary>
          <pre className="ry-code" tabIndex={0} role="region" aria-label={code}>
            {[summary, ...details].filter(Boolean).join('\n')}
          </pre>
        </details>
      ) : null}
    </div>
  );
}

const durations = [
  ['1h', 'ceph.mute.hour'],
  ['1d', 'ceph.mute.day'],
  ['1w', 'ceph.mute.week'],
  ['', 'ceph.mute.open'],
] as const;

function MuteDialog({ problem, onClose }: { problem: Problem; onClose: () => void }) {
  const t = useT();
  const [{ ttl }, bind] = useFields({ ttl: '1d' });
  const { code } = problem;
  return (
    <FormDialog
      title={t('ceph.mute.title', { code })}
      submit={t('ceph.mute')}
      onClose={onClose}
      request={requestOf(cephSetHealthMute, { code, value: true, ttl: ttl || undefined })}
      refresh={refreshCeph}
    >
      <p>{t('ceph.mute.about')}</p>
      <SelectField
        {...bind('ttl', 'mute-ttl')}
        label={t('column.duration')}
        choices={durations.map(([value, label]) => ({ value, label: t(label) }))}
      />
    </FormDialog>
  );
}
