import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { type nodeNatBridgeLeases, nodeNatBridgeRemove } from '@ryokan/api/methods/node/nodes.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Facts, Panel } from '../../../components/facts.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { NatBridgeDialog } from '../../../forms/nat-bridge-dialog.tsx';
import { useT } from '../../../i18n/index.ts';

type Nat = ResultOf<typeof nodeNatBridgeLeases>;

/** Shows the NAT bridge and its DHCP leases, or offers to create the bridge. */
export function NatPanel({ node, nat }: { node: string; nat: Nat }) {
  const t = useT();
  const [open, setOpen] = useState<'create' | 'remove'>();
  const mayChange = hasAreaPrivilege('nodes', 'Sys.Modify');
  return (
    <Panel
      title={t('natBridge.title')}
      className="ry-span"
      actions={
        nat.iface && mayChange ? (
          <Button variant="link" size="sm" isDanger onClick={() => setOpen('remove')}>
            {t('action.remove')}
          </Button>
        ) : null
      }
    >
      {nat.iface ? (
        <>
          <Facts
            rows={[
              [
                t('column.name'),
                <span key="i" className="ry-id">
                  {nat.iface}
                </span>,
              ],
              [
                t('natBridge.cidr'),
                <span key="c" className="ry-id">
                  {nat.cidr}
                </span>,
              ],
              [t('column.status'), nat.active ? t('network.up') : t('network.down')],
            ]}
          />
          <DataTable<Nat['leases'][number]>
            inline
            label={t('natBridge.leases')}
            rows={nat.leases}
            rowKey={(lease) => lease.mac}
            empty={<p className="ry-subtle">{t('natBridge.noLeases')}</p>}
            columns={[
              {
                key: 'ip',
                title: t('network.address'),
                sort: (lease) => lease.ip,
                render: (lease) => <span className="ry-id">{lease.ip}</span>,
              },
              {
                key: 'mac',
                title: t('column.mac'),
                render: (lease) => <span className="ry-id">{lease.mac}</span>,
              },
              {
                key: 'host',
                title: t('column.name'),
                sort: (lease) => lease.hostname,
                render: (lease) => lease.hostname ?? '–',
              },
              {
                key: 'expires',
                title: t('natBridge.expires'),
                wide: true,
                render: (lease) => <Time at={lease.expires} />,
              },
            ]}
          />
        </>
      ) : (
        <Empty
          title={t('natBridge.absent')}
          action={
            mayChange ? <Button onClick={() => setOpen('create')}>{t('natBridge.offer')}</Button> : null
          }
        >
          {t('natBridge.explain')}
        </Empty>
      )}
      {open === 'create' ? <NatBridgeDialog node={node} onClose={() => setOpen(undefined)} /> : null}
      {open === 'remove' && nat.iface ? (
        <ConfirmDialog
          title={t('natBridge.removeTitle', { iface: nat.iface })}
          confirm={t('action.remove')}
          onClose={() => setOpen(undefined)}
          request={requestOf(nodeNatBridgeRemove, { node, iface: nat.iface ?? '' })}
        >
          <p>{t('natBridge.removeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </Panel>
  );
}
