import type { ResultOf } from '@ryokan/api/method.ts';
import {
  nodeServiceCommands,
  nodeServices,
  type ServiceAction,
  type ServiceName,
} from '@ryokan/api/methods/node/system.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf, sendRequests } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import type { SystemPanelProps } from './panel-props.ts';

type Row = ResultOf<typeof nodeServices>[number];

const labels = {
  start: 'system.action.start',
  stop: 'system.action.stop',
  restart: 'system.action.restart',
  reload: 'system.action.reload',
} as const;

interface Request {
  readonly row: Row;
  readonly action: ServiceAction;
}

/** Without systemd the host's services have no state. One note then replaces their rows. */
const isUnknown = (row: Row): boolean => row['active-state'] === 'unknown';
const isShown = (row: Row): boolean => !isUnknown(row) && row['unit-state'] !== 'not-found';

function actionsOf(row: Row): ServiceAction[] {
  if (row['built-in']) return ['restart'];
  return row['active-state'] === 'active' ? ['reload', 'restart', 'stop'] : ['start'];
}

function reasonOf(row: Row | undefined): string | undefined {
  const text = row && textIn(row, 'unavailable');
  return text === undefined ? undefined : localized(text);
}

function ServiceState({ row }: { row: Row }) {
  const t = useT();
  const state = row['active-state'];
  if (state === 'active') return <Badge tone="good">{t('system.running')}</Badge>;
  if (state === 'inactive') return <Badge tone="quiet">{t('system.stopped')}</Badge>;
  if (state === 'failed') return <Badge tone="bad">{t('system.failed')}</Badge>;
  return (
    <Badge tone="info" busy>
      {state}
    </Badge>
  );
}

export function ServicesPanel({ node, mayEdit }: SystemPanelProps) {
  const t = useT();
  const query = useCall(nodeServices, { node }, { everyMs: 5000 });
  const [asked, setAsked] = useState<Request>();
  const requestFor = ({ row, action }: Request) =>
    requestOf(nodeServiceCommands[action], { node, service: row.service as ServiceName });
  const entries = (row: Row): MenuEntry[] =>
    actionsOf(row).map((action) => ({
      key: action,
      label: t(labels[action]),
      reason: reasonOf(row),
      danger: action === 'stop',
      onClick: () =>
        action === 'stop' || action === 'restart'
          ? setAsked({ row, action })
          : void run(t('system.actionFailed', { name: row.service }), () =>
              sendRequests(requestFor({ row, action })),
            ),
    }));
  const note = reasonOf(query.data?.find(isUnknown));
  return (
    <Panel title={t('system.services')} className="ry-span">
      {note === undefined ? null : <p className="ry-system-note">{note}</p>}
      <Loaded answer={query}>
        {(rows) => (
          <DataTable<Row>
            inline
            label={t('system.services')}
            rows={rows.filter(isShown).sort((a, b) => (a['built-in'] ?? 0) - (b['built-in'] ?? 0))}
            rowKey={({ service }) => service}
            columns={[
              { key: 'service', title: t('system.service'), render: ({ service }) => service },
              { key: 'state', title: t('system.state'), render: (row) => <ServiceState row={row} /> },
              {
                key: 'desc',
                title: t('word.description'),
                width: '50%',
                wide: true,
                render: (row) => localized(textIn(row, 'desc') ?? ''),
              },
            ]}
            {...(mayEdit ? { menu: { nameOf: ({ service }: Row) => service, entries } } : {})}
            empty={null}
          />
        )}
      </Loaded>
      {asked ? (
        <ConfirmDialog
          title={t(asked.action === 'stop' ? 'system.stopTitle' : 'system.restartTitle', {
            name: asked.row.service,
          })}
          confirm={t(labels[asked.action])}
          request={requestFor(asked)}
          onClose={() => setAsked(undefined)}
        >
          {t(warningOf(asked.row))}
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}

function warningOf(row: Row) {
  if (row['built-in']) return 'system.builtInWarning';
  return row.service === 'lxcfs' ? 'system.lxcfsWarning' : 'system.serviceWarning';
}
