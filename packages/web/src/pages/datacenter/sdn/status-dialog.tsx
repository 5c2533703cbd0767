import type { Method } from '@ryokan/api/method.ts';
import { sdnZones } from '@ryokan/api/methods/sdn/networks.ts';
import {
  nodeSdnFabricInterfaces,
  nodeSdnFabricNeighbors,
  nodeSdnFabricRoutes,
  nodeSdnIpVrf,
  nodeSdnMacVrf,
  nodeSdnZoneContent,
} from '@ryokan/api/methods/sdn/status.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useOnlineNodeNames } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import type { Inputs } from '../../../forms/core/edit-request.ts';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { optionLabel } from './labels.ts';
import { polled } from './refresh.ts';
import { acceptedBy, cellText, rowsIn } from './rows.ts';
import { Scope } from './scope.tsx';

type View = readonly [title: PlainKey, method: Method, columns: readonly string[]];

const zoneRoutes: View = ['sdn.routes', nodeSdnIpVrf, ['ip', 'nexthops', 'protocol', 'metric']];
const learned: View = ['sdn.addresses', nodeSdnMacVrf, ['ip', 'mac', 'nexthop']];
const fabricViews: readonly View[] = [
  ['sdn.neighbors', nodeSdnFabricNeighbors, ['neighbor', 'status', 'uptime']],
  ['sdn.interfaces', nodeSdnFabricInterfaces, ['name', 'type', 'state']],
  ['sdn.routes', nodeSdnFabricRoutes, ['route', 'via']],
];

export function ZoneStatus({ status }: { status: string | undefined }) {
  const t = useT();
  if (status === 'available' || status === 'ok') return <Badge tone="good">{t('state.available')}</Badge>;
  if (status === 'error') return <Badge tone="bad">{t('state.error')}</Badge>;
  return <Badge tone="quiet">{t(status === 'pending' ? 'sdn.notApplied' : 'state.unknown')}</Badge>;
}

/** Shows the state of a zone, VNet or fabric on one node. */
export function StatusDialog({ row, onClose }: { row: Inputs; onClose: () => void }) {
  const t = useT();
  const nodes = useOnlineNodeNames();
  const zone = useCall(sdnZones.list, { running: true }).data?.find((other) => other.zone === row.zone);
  const zoneViews = zone?.type === 'evpn' ? [row.vnet ? learned : zoneRoutes] : [];
  return (
    <Dialog size="large" title={`${t('column.status')}: ${row.vnet ?? row.zone ?? row.id}`} onClose={onClose}>
      <Scope label={t('column.node')} names={nodes}>
        {(node) => (
          <>
            {row.zone ? <VnetStates node={node} zone={String(row.zone)} /> : null}
            {(row.zone ? zoneViews : fabricViews).map((view) => (
              <StatusTable key={view[0]} view={view} params={{ ...row, fabric: row.id, node }} />
            ))}
          </>
        )}
      </Scope>
    </Dialog>
  );
}

function VnetStates({ node, zone }: { node: string; zone: string }) {
  const answer = useCall(nodeSdnZoneContent, { node, zone }, polled);
  return (
    <Loaded answer={answer}>
      {(rows) =>
        rows.map((row) => (
          <p key={row.vnet}>
            <span className="ry-id">{row.vnet}</span> <ZoneStatus status={row.status} />{' '}
            {localized(textIn(row, 'statusmsg') ?? '')}
          </p>
        ))
      }
    </Loaded>
  );
}

function StatusTable({ view: [title, method, columns], params }: { view: View; params: Inputs }) {
  const t = useT();
  const answer = useCall(method, acceptedBy(method, params), polled);
  return (
    <Panel title={t(title)}>
      <Loaded answer={answer}>
        {(data) => (
          <DataTable<Inputs>
            inline
            label={t(title)}
            rows={rowsIn(data)}
            rowKey={(row) => JSON.stringify(row)}
            columns={columns.map((key) => ({
              key,
              title: optionLabel(t, key),
              render: (row: Inputs) => cellText(row[key]),
            }))}
            empty={<p className="ry-subtle">{t('sdn.noEntries')}</p>}
          />
        )}
      </Loaded>
    </Panel>
  );
}
