import { Button } from '@patternfly/react-core';
import {
  healthHistory,
  healthRefresh,
  healthReport,
  healthUnmute,
} from '@ryokan/api/methods/cluster/health.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCan } from '../../../api/privileges.ts';
import { invalidate } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { DetailsDialog, MuteDialog, SummaryDialog } from './dialogs.tsx';
import { type Finding, orderOf, SeverityBadge, useReport } from './severity.tsx';
import './health.css';

type Open = { readonly dialog: 'summary' } | { readonly dialog: 'details' | 'mute'; readonly found: Finding };

const isMuted = (found: Finding) => found['muted-until'] !== undefined;
const textOf = (found: Finding) => localized(textIn(found, 'text') ?? '');

/** Lists the current findings, the most severe first and the muted ones last. */
export function Findings() {
  const t = useT();
  const answer = useReport();
  const mayModify = useCan()('/', 'Sys.Modify');
  const [open, setOpen] = useState<Open>();
  const [isChecking, setChecking] = useState(false);
  const close = () => setOpen(undefined);
  const columns: Column<Finding>[] = [
    {
      key: 'severity',
      title: t('findings.severity'),
      width: 'min(9rem, 26vw)',
      sort: (found) => orderOf(isMuted(found) ? 'ok' : found.severity),
      render: (found) =>
        isMuted(found) ? (
          <Badge tone="quiet">{t('findings.muted')}</Badge>
        ) : (
          <SeverityBadge level={found.severity} />
        ),
    },
    {
      key: 'text',
      title: t('findings.finding'),
      render: (found) => (
        <button
          type="button"
          className="ry-finding-link"
          title={textOf(found)}
          onClick={() => setOpen({ dialog: 'details', found })}
        >
          {textOf(found)}
        </button>
      ),
    },
    {
      key: 'node',
      title: t('column.node'),
      width: '9rem',
      wide: true,
      sort: (found) => found.node,
      render: (found) => found.node ?? t('findings.allNodes'),
    },
    {
      key: 'since',
      title: t('findings.since'),
      width: '9rem',
      wide: true,
      sort: (found) => found.since,
      render: (found) => <Time at={found.since} />,
    },
  ];
  const unmute = ({ id }: Finding) =>
    run(t('findings.unmuteFailed'), async () => {
      await api.call(healthUnmute, { id });
      await invalidate(healthReport);
    });
  const check = async () => {
    setChecking(true);
    await run(t('findings.checkFailed'), async () => {
      await api.call(healthRefresh, {});
      await invalidate(healthReport, healthHistory);
    });
    setChecking(false);
  };
  const muteEntry = (found: Finding): MenuEntry =>
    isMuted(found)
      ? { key: 'unmute', label: t('findings.unmute'), onClick: () => void unmute(found) }
      : { key: 'mute', label: t('findings.mute'), onClick: () => setOpen({ dialog: 'mute', found }) };
  const entries = (found: Finding): MenuEntry[] => [
    { key: 'details', label: t('findings.details'), onClick: () => setOpen({ dialog: 'details', found }) },
    ...(mayModify ? [muteEntry(found)] : []),
  ];
  return (
    <Loaded answer={answer}>
      {({ findings, checks }) => (
        <>
          <DataTable<Finding>
            label={t('findings.title')}
            rows={findings}
            rowKey={({ id }) => id}
            filterBy={(found) => [textOf(found), found.id, found.evidence]}
            initialSort={{ key: 'severity' }}
            columns={columns}
            menu={{ nameOf: ({ id }) => id, entries }}
            actions={
              mayModify ? (
                <>
                  <Button variant="secondary" onClick={() => setOpen({ dialog: 'summary' })}>
                    {t('findings.summary')}
                  </Button>
                  <Button isLoading={isChecking} isDisabled={isChecking} onClick={() => void check()}>
                    {t('findings.checkNow')}
                  </Button>
                </>
              ) : null
            }
            empty={
              <Empty title={t('findings.none')}>{t('findings.noneBody', { checks: checks.length })}</Empty>
            }
          />
          {open?.dialog === 'details' ? <DetailsDialog found={open.found} onClose={close} /> : null}
          {open?.dialog === 'mute' ? <MuteDialog found={open.found} onClose={close} /> : null}
          {open?.dialog === 'summary' ? <SummaryDialog onClose={close} /> : null}
        </>
      )}
    </Loaded>
  );
}
