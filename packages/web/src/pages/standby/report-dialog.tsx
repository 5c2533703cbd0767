/** The reports of the rehearsals of a standby job. */
import { Button } from '@patternfly/react-core';
import {
  type Rehearsal,
  type RehearsedGuest,
  standbyRehearsals,
  standbyScreenshot,
} from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCan } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { guestDisplayName } from '../../api/rows.ts';
import { Badge } from '../../components/badge.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Facts } from '../../components/facts.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import { useChoice } from '../../forms/core/shown-state.ts';
import { SelectField } from '../../forms/fields.tsx';
import { useTaskLink } from '../../frame/task-link.ts';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import type { JobDialogProps } from './action-dialogs.tsx';
import '../guest/backups/test-result.css';

const results = {
  ok: ['standby.passed', 'good'],
  warning: ['standby.unconfirmed', 'warn'],
  failed: ['jobRun.failed', 'bad'],
} as const;

export function RehearsalBadge({ status }: { status: Rehearsal['status'] }) {
  const t = useT();
  const [key, tone] = results[status];
  return <Badge tone={tone}>{t(key)}</Badge>;
}

const statusOf = { up: 'ok', running: 'warning', failed: 'failed' } as const;

export const RehearsedState = ({ state }: Pick<RehearsedGuest, 'state'>) => (
  <RehearsalBadge status={statusOf[state]} />
);

export function ReportDialog({ job: { id }, onClose }: JobDialogProps) {
  const t = useT();
  const format = useFormat();
  const taskLink = useTaskLink();
  const maySeeScreens = useCan()('/vms', 'VM.Console');
  const reports = useCall(standbyRehearsals, { id }).data ?? [];
  const [upid, setUpid] = useChoice(reports.map((report) => report.upid));
  const [shown, setShown] = useState<number>();
  const report = reports.find((candidate) => candidate.upid === upid);
  if (!report) return null;
  // The node keeps only the screenshot from the last rehearsal of each VM.
  const hasScreenshot = ({ vmid, type, copy }: RehearsedGuest) =>
    maySeeScreens &&
    type === 'qemu' &&
    copy !== undefined &&
    reports.find(({ guests }) => guests.some((guest) => guest.vmid === vmid)) === report;
  const duration = (seconds: number | undefined) => (seconds === undefined ? '–' : format.duration(seconds));
  const columns: Column<RehearsedGuest>[] = [
    {
      key: 'guest',
      title: t('word.guest'),
      render: (guest) => (
        <>
          {guestDisplayName(guest)}{' '}
          {hasScreenshot(guest) ? (
            <Button variant="link" isInline onClick={() => setShown(guest.vmid)}>
              {t('standby.showScreen')}
            </Button>
          ) : null}
          <div className="ry-subtle">
            {guest.state === 'running'
              ? t('standby.unconfirmedHelp')
              : localized(textIn(guest, 'problem') ?? '')}
          </div>
        </>
      ),
    },
    {
      key: 'state',
      title: t('word.result'),
      width: '8rem',
      render: ({ state }) => <RehearsedState state={state} />,
    },
    {
      key: 'up',
      title: t('standby.upAfter'),
      width: '7rem',
      wide: true,
      numeric: true,
      render: (guest) => duration(guest['up-after']),
    },
  ];
  const screenOf = report.guests.find((guest) => guest.vmid === shown && hasScreenshot(guest));
  const openLog = () => {
    onClose();
    taskLink.open(report.upid);
  };
  return (
    <Dialog size="medium" title={t('standby.reportTitle')} about={id} onClose={onClose}>
      <div className="ry-standby-report">
        <SelectField
          id="report"
          label={t('column.started')}
          value={upid}
          onChange={setUpid}
          choices={reports.map(({ upid: value, time, until, status }) => ({
            value,
            label: [
              format.dateTime(time),
              t(results[status][0]),
              ...(until ? [t('standby.until', { time: format.dateTime(until) })] : []),
            ].join(' · '),
          }))}
        />
        <Facts
          rows={[
            [t('standby.recoveryTime'), duration(report['recovery-time'])],
            [t('standby.dataAge'), duration(report['data-age'])],
            [
              t('column.task'),
              <Button key="log" variant="link" isInline onClick={openLog}>
                {t('task.openLog')}
              </Button>,
            ],
          ]}
        />
        <DataTable<RehearsedGuest>
          inline
          wraps
          label={t('standby.reportTitle')}
          rows={report.guests}
          rowKey={({ vmid }) => String(vmid)}
          columns={columns}
          empty={null}
        />
        {screenOf ? <Screenshot id={id} node={report.node} vmid={screenOf.vmid} /> : null}
      </div>
    </Dialog>
  );
}

const reveal = ({ currentTarget }: { currentTarget: Element }) =>
  currentTarget.scrollIntoView({ block: 'nearest' });

function Screenshot(params: { id: string; node: string; vmid: number }) {
  const t = useT();
  const answer = useCall(standbyScreenshot, params, { staleTime: 0 });
  return (
    <Loaded answer={answer}>
      {({ screenshot }) =>
        screenshot ? (
          <img
            className="ry-screenshot"
            src={`data:image/png;base64,${screenshot}`}
            alt={t('bootTest.screenshot')}
            onLoad={reveal}
          />
        ) : (
          <p>{t('bootTest.noScreenshot')}</p>
        )
      }
    </Loaded>
  );
}
