/** Starts a self-test after showing its plan, and shows the report of the current or last one. */
import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { selftestPlan, selftestReport, selftestStart } from '@ryokan/api/methods/cluster/selftest.ts';
import { taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useNodeNames } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge, type Tone } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { RootButton, useIsRoot } from '../../../components/root-button.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { saveFile } from '../../../util/save-file.ts';

type Report = ResultOf<typeof selftestReport>;
type Row = Report['checks'][number];

const outcomes = {
  planned: ['quiet', 'selftest.planned'],
  running: ['info', 'selftest.running'],
  passed: ['good', 'selftest.passed'],
  failed: ['bad', 'selftest.failed'],
  skipped: ['warn', 'selftest.skipped'],
  info: ['quiet', 'selftest.info'],
} as const satisfies Record<Row['outcome'], readonly [Tone, string]>;

const scopes = [
  ['', 'selftest.allChecks'],
  ['latency,iommu,kvm,preset,cpu', 'selftest.hardware'],
  ['write,snapshot,backup', 'tab.storage'],
  ['container', 'word.containers'],
  ['migration', 'selftest.migration'],
  ['catalog', 'selftest.catalog'],
] as const;

const rowKey = ({ node, title }: Row): string => `${node}/${title}`;

const columnsOf = (t: Translate): Column<Row>[] => [
  {
    key: 'outcome',
    title: t('column.status'),
    width: 'min(7.5rem, 28vw)',
    render: ({ outcome }) => (
      <Badge tone={outcomes[outcome][0]} busy={outcome === 'running'}>
        {t(outcomes[outcome][1])}
      </Badge>
    ),
  },
  { key: 'check', title: t('findings.check'), render: (row) => <Description row={row} /> },
];

function Description({ row }: { row: Row }) {
  const groups = row.check === 'iommu' ? Object.entries(row.values ?? {}) : [];
  const lines = new Set([
    ...(row.detail === undefined ? [] : [localized(textIn<'detail'>(row, 'detail') ?? '')]),
    ...groups.map((group) => group.join(': ')),
    ...(row.warnings ?? []),
  ]);
  return (
    <>
      {row.node}: {localized(textIn<'title'>(row, 'title') ?? '')}
      {[...lines].map((line) => (
        <div key={line} className="ry-subtle">
          {line}
        </div>
      ))}
    </>
  );
}

export function Selftest() {
  const t = useT();
  const [isPlanning, setPlanning] = useState(false);
  return (
    <>
      <Loaded answer={useCall(selftestReport, {}, { everyMs: 2000 })}>
        {(report) => (
          <DataTable<Row>
            wraps
            label={t('selftest.title')}
            rows={report.checks}
            rowKey={rowKey}
            columns={columnsOf(t)}
            actions={<Actions report={report} onStart={() => setPlanning(true)} />}
            empty={<Empty title={t('selftest.none')}>{t('selftest.body')}</Empty>}
          />
        )}
      </Loaded>
      {isPlanning ? <PlanDialog onClose={() => setPlanning(false)} /> : null}
    </>
  );
}

function Actions({ report, onStart }: { report: Report; onStart: () => void }) {
  const t = useT();
  const isRoot = useIsRoot();
  const { state, starttime, checks, upid = '' } = report;
  const count = (outcome: Row['outcome']) => checks.filter((row) => row.outcome === outcome).length;
  const stop = () =>
    void run(t('selftest.stopFailed'), () => api.call(taskStop, { node: parseUpid(upid)?.node ?? '', upid }));
  const download = () =>
    saveFile('ryokan-selftest.json', JSON.stringify(report, null, 2), 'application/json');
  return (
    <>
      {state === 'running' ? (
        <Button size="sm" variant="secondary" isDisabled={!isRoot} onClick={stop}>
          {t('selftest.stop')}
        </Button>
      ) : (
        <RootButton size="sm" onClick={onStart}>
          {t('selftest.run')}
        </RootButton>
      )}
      {starttime === undefined ? null : (
        <>
          <Button size="sm" variant="secondary" onClick={download}>
            {t('selftest.download')}
          </Button>
          <span>
            {t('selftest.counts', {
              passed: count('passed'),
              failed: count('failed'),
              skipped: count('skipped'),
            })}
            {' · '}
            <Time at={starttime} />
          </span>
        </>
      )}
    </>
  );
}

function PlanDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const names = useNodeNames();
  const [{ nodes, checks }, bind] = useFields({ nodes: '', checks: '' });
  const selection = { ...(nodes ? { nodes } : {}), ...(checks ? { checks } : {}) };
  const plan = useCall(selftestPlan, selection, { staleTime: 0 });
  return (
    <ConfirmDialog
      danger={false}
      title={t('selftest.run')}
      confirm={t('selftest.start')}
      disabled={!plan.data}
      onClose={onClose}
      request={requestOf(selftestStart, selection)}
    >
      <p>{t('selftest.body')}</p>
      <SelectField
        {...bind('nodes')}
        label={t('column.node')}
        choices={['', ...names].map((value) => ({ value, label: value || t('findings.allNodes') }))}
      />
      <SelectField
        {...bind('checks')}
        label={t('findings.checks')}
        choices={scopes.map(([value, label]) => ({ value, label: t(label) }))}
      />
      <Loaded answer={plan}>
        {(rows) => (
          <DataTable<Row>
            inline
            wraps
            label={t('selftest.plan')}
            rows={rows}
            rowKey={rowKey}
            columns={columnsOf(t)}
            empty={null}
          />
        )}
      </Loaded>
    </ConfirmDialog>
  );
}
