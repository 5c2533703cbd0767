/** The LUNs of a node and their paths. Only the report is polled, because it reads no LUN and responds during an outage. */

import { Button } from '@patternfly/react-core';
import {
  type SanLun,
  type SanReport,
  sanGrow,
  sanLuns,
  sanReport,
  sanRescan,
  sanTestReservations,
} from '@ryokan/api/methods/storage/san.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { run } from '../../api/run.ts';
import { api, hasAreaPrivilege } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../components/tables/row-menu.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import { pathsOf } from './lun.ts';

type Lun = SanReport['luns'][number];

const states = {
  unknown: { tone: 'quiet', label: 'state.unknown' },
  optimal: { tone: 'good', label: 'san.optimal' },
  degraded: { tone: 'warn', label: 'san.degraded' },
  missing: { tone: 'bad', label: 'san.missing' },
  failed: { tone: 'bad', label: 'san.failed' },
} as const;

export default function Multipath({ node }: { node: string }) {
  const t = useT();
  const format = useFormat();
  const answer = useCall(sanReport, { node }, { everyMs: 5000 });
  const [shown, setShown] = useState<string>();
  const [testing, setTesting] = useState<string>();
  const [growing, setGrowing] = useState<string>();
  const mayChange = hasAreaPrivilege('storage', 'Datastore.Allocate');
  const columns: Column<Lun>[] = [
    {
      key: 'wwid',
      title: 'WWID',
      sort: ({ wwid }) => wwid,
      render: ({ wwid }) => (
        <span className="ry-id" title={wwid}>
          {wwid}
        </span>
      ),
    },
    {
      key: 'storage',
      title: t('column.storage'),
      width: '9rem',
      wide: true,
      render: (lun) => lun['used-by-storage'] ?? lun['multipath-storage'] ?? '–',
    },
    {
      key: 'size',
      title: t('column.size'),
      width: '7rem',
      numeric: true,
      wide: true,
      render: ({ size }) => (size === undefined ? '–' : format.bytes(size)),
    },
    {
      key: 'state',
      title: t('column.status'),
      width: '8rem',
      render: ({ state }) => <Badge tone={states[state].tone}>{t(states[state].label)}</Badge>,
    },
    { key: 'paths', title: t('san.pathList'), width: '11rem', wide: true, render: (lun) => pathsOf(lun, t) },
  ];
  const entries = ({ wwid, 'used-by-storage': storage }: Lun): MenuEntry[] => [
    { key: 'paths', label: t('san.showPaths'), onClick: () => setShown(wwid) },
    ...(storage && mayChange
      ? [
          { key: 'grow', label: t('san.grow'), onClick: () => setGrowing(storage) },
          { key: 'reservations', label: t('san.testReservations'), onClick: () => setTesting(storage) },
        ]
      : []),
  ];
  const rescan = () => void run(t('san.rescan'), () => api.call(sanRescan, { node }));
  return (
    <Loaded answer={answer}>
      {(report) => (
        <>
          {answer.error ? <ErrorNotice error={answer.error} /> : null}
          {(['error', 'apply-error'] as const).map((key) =>
            report[key] ? (
              <Alert key={key} isInline variant="danger" title={localized(textIn(report, key) ?? '')} />
            ) : null,
          )}
          {report['other-maps'] ? (
            <Alert isInline variant="info" title={t('san.otherMaps', { total: report['other-maps'] })} />
          ) : null}
          <DataTable<Lun>
            label={t('san.multipath')}
            rows={report.luns}
            rowKey={({ wwid }) => wwid}
            columns={columns}
            menu={{ nameOf: ({ wwid }) => wwid, entries }}
            actions={
              mayChange ? (
                <Button size="sm" variant="secondary" onClick={rescan}>
                  {t('san.rescan')}
                </Button>
              ) : null
            }
            empty={report.error ? null : <Empty title={t('san.none')}>{t('san.noneBody')}</Empty>}
          />
          {shown ? <PathsDialog node={node} wwid={shown} onClose={() => setShown(undefined)} /> : null}
          {testing ? (
            <ConfirmDialog
              danger={false}
              title={t('san.testReservations')}
              confirm={t('san.testReservations')}
              request={requestOf(sanTestReservations, { node, storage: testing })}
              onClose={() => setTesting(undefined)}
            >
              <p>{t('san.testReservationsBody', { storage: testing })}</p>
            </ConfirmDialog>
          ) : null}
          {growing ? (
            <ConfirmDialog
              danger={false}
              title={t('san.grow')}
              confirm={t('san.grow')}
              request={requestOf(sanGrow, { node, storage: growing })}
              onClose={() => setGrowing(undefined)}
            >
              <p>{t('san.growBody', { storage: growing })}</p>
            </ConfirmDialog>
          ) : null}
        </>
      )}
    </Loaded>
  );
}

function PathsDialog({ node, wwid, onClose }: { node: string; wwid: string; onClose: () => void }) {
  const t = useT();
  const answer = useCall(sanLuns, { node }, { staleTime: 0 });
  return (
    <Dialog size="medium" title={t('san.pathList')} onClose={onClose}>
      <Loaded answer={answer}>
        {(luns) => (
          <DataTable<SanLun['path-list'][number]>
            inline
            wraps
            label={wwid}
            rows={luns.find((lun) => lun.wwid === wwid)?.['path-list'] ?? []}
            rowKey={({ device }) => device}
            empty={<Empty title={t('san.failed')} />}
            columns={[
              { key: 'device', title: t('column.name'), render: ({ device }) => device },
              {
                key: 'address',
                title: t('storageOption.target'),
                render: (path) => path.address ?? path['target-wwpn'] ?? '–',
              },
              {
                key: 'state',
                title: t('column.status'),
                render: ({ state }) => (
                  <Badge tone={state === 'active' ? 'good' : 'bad'}>
                    {t(state === 'active' ? 'state.online' : 'state.offline')}
                  </Badge>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </Dialog>
  );
}
