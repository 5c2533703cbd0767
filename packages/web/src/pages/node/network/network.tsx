import { AlertActionLink, Button, Dropdown, MenuToggle } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { nodeNetwork, nodeNetworkDelete } from '@ryokan/api/methods/network/node-network.ts';
import {
  nodeNetworkChange,
  nodeNetworkMigrate,
  nodeNetworkReturn,
} from '@ryokan/api/methods/network/node-network-trial.ts';
import { nodeNatBridgeLeases } from '@ryokan/api/methods/node/nodes.ts';
import { textOfWire } from '@ryokan/api/text.ts';
import { useEffect, useState } from 'react';
import { onTaskEnd } from '../../../api/live.ts';
import { useCall } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api, may } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { MenuEntries } from '../../../components/tables/row-menu.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import type { NodeTabProps } from '../node-page.tsx';
import { changed, type Interface, lowerOf, refresh } from './calls.ts';
import { InterfaceDialog, type InterfaceKind } from './interface-dialog.tsx';
import { useInterfaceType } from './interface-type.ts';
import { NatPanel } from './nat-panel.tsx';
import { PendingPanel } from './pending-panel.tsx';
import { Picture } from './picture.tsx';
import { StartDialog } from './start-dialog.tsx';

type Open =
  | { readonly kind: 'add'; readonly type: InterfaceKind }
  | { readonly kind: 'edit' | 'remove'; readonly one: Interface }
  | { readonly kind: 'start' };

/** Network tab of a node, with its interfaces, pending changes and NAT bridge. */
export default function NodeNetwork({ node }: NodeTabProps) {
  const t = useT();
  const typeText = useInterfaceType();
  const { data, error, refetch } = useCall(nodeNetwork, { node });
  const { data: change, isLoading } = useCall(
    nodeNetworkChange,
    { node },
    { enabled: may('nodes', 'Sys.Audit') },
  );
  const nat = useCall(nodeNatBridgeLeases, { node });
  const { refetch: refetchNat } = nat;
  const [open, setOpen] = useState<Open>();
  const close = () => setOpen(undefined);
  useEffect(
    () =>
      onTaskEnd((task) => {
        if (task.node !== node || !/^(natbridge|srvreload)/.test(task.type)) return;
        void refresh();
        void refetchNat();
      }),
    [node, refetchNat],
  );
  if (error && !data)
    return (
      <div className="ry-summary">
        <ErrorNotice error={error} onRetry={refetch} />
      </div>
    );
  // Wait for the pending changes, because their panel is at the top and would shift the content down.
  if (!data || isLoading) return <Loading />;
  const reason = textOfWire(change?.reason);
  const mayChange = may('nodes', 'Sys.Modify') && change !== undefined && reason === undefined;
  const draft = (method: typeof nodeNetworkMigrate | typeof nodeNetworkReturn) =>
    void run(t('hostNetwork.migrateFailed'), () => changed(api.call(method, { node })));
  return (
    <div className="ry-summary">
      {reason ? (
        <Alert
          isInline
          variant="info"
          title={t('hostNetwork.readOnly')}
          className="ry-span"
          actionLinks={
            change?.manager && may('nodes', 'Sys.Modify') ? (
              <AlertActionLink onClick={() => draft(nodeNetworkMigrate)}>
                {t('hostNetwork.migrate')}
              </AlertActionLink>
            ) : null
          }
        >
          {localized(reason)}
        </Alert>
      ) : null}
      {change && !reason ? (
        <PendingPanel node={node} change={change} mayChange={mayChange} interfaces={data} />
      ) : null}
      <Panel title={t('hostNetwork.picture')} className="ry-span">
        <Picture interfaces={data} />
      </Panel>
      <Panel
        title={t('network.interfaces')}
        className="ry-span"
        actions={mayChange ? <AddButtons onOpen={setOpen} /> : null}
      >
        <DataTable<Interface>
          inline
          label={t('network.interfaces')}
          rows={data}
          rowKey={(one) => one.iface}
          columns={columns(t, typeText)}
          empty={<Empty title={t('network.none')} />}
          {...(mayChange
            ? {
                menu: {
                  nameOf: (one: Interface) => one.iface,
                  entries: (one: Interface) => menu(t, one, setOpen),
                },
              }
            : {})}
        />
      </Panel>
      {mayChange && change.former ? (
        <p className="ry-subtle ry-span">
          {t('hostNetwork.migrated', { manager: change.former })}{' '}
          <Button variant="link" isInline onClick={() => draft(nodeNetworkReturn)}>
            {t('hostNetwork.return', { manager: change.former })}
          </Button>
        </p>
      ) : null}
      {nat.data ? <NatPanel node={node} nat={nat.data} /> : null}
      {open?.kind === 'add' ? (
        <InterfaceDialog node={node} type={open.type} interfaces={data} onClose={close} />
      ) : open?.kind === 'edit' ? (
        <InterfaceDialog
          node={node}
          type={open.one.type as InterfaceKind}
          one={open.one}
          interfaces={data}
          onClose={close}
        />
      ) : open?.kind === 'start' ? (
        <StartDialog node={node} interfaces={data} onClose={close} />
      ) : open?.kind === 'remove' ? (
        <ConfirmDialog
          title={t('hostNetwork.removeTitle', { iface: open.one.iface })}
          confirm={t('action.remove')}
          onClose={close}
          run={() => changed(api.call(nodeNetworkDelete, { node, iface: open.one.iface }))}
        >
          <p>{t('hostNetwork.removeBody')}</p>
        </ConfirmDialog>
      ) : null}
    </div>
  );
}

const addable = ['bridge', 'bond', 'vlan', 'OVSBridge'] as const;

function AddButtons({ onOpen }: { onOpen: (open: Open) => void }) {
  const t = useT();
  const typeText = useInterfaceType();
  const [open, setOpen] = useState(false);
  const entries = addable.map((type) => ({
    key: type,
    label: typeText(type),
    onClick: () => onOpen({ kind: 'add', type }),
  }));
  return (
    <>
      <Button size="sm" variant="secondary" onClick={() => onOpen({ kind: 'start' })}>
        {t('hostNetwork.start')}
      </Button>
      <Dropdown
        isOpen={open}
        onOpenChange={setOpen}
        popperProps={{ position: 'end' }}
        toggle={(ref) => (
          <MenuToggle
            ref={ref}
            size="sm"
            variant="primary"
            icon={<PlusIcon />}
            isExpanded={open}
            onClick={() => setOpen(!open)}
          >
            {t('hostNetwork.add')}
          </MenuToggle>
        )}
      >
        <MenuEntries entries={entries} onChosen={() => setOpen(false)} />
      </Dropdown>
    </>
  );
}

function menu(t: Translate, one: Interface, onOpen: (open: Open) => void) {
  const reason = one.file === undefined ? undefined : t('hostNetwork.otherFile', { file: one.file });
  return [
    { key: 'edit', label: t('action.edit'), reason, onClick: () => onOpen({ kind: 'edit', one }) },
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      reason: reason ?? (one.families ? undefined : t('hostNetwork.notDefined')),
      onClick: () => onOpen({ kind: 'remove', one }),
    },
  ];
}

const columns = (t: Translate, typeText: (type: string) => string): Column<Interface>[] => [
  {
    key: 'iface',
    title: t('column.name'),
    sort: (one) => one.iface,
    render: (one) => <span className="ry-id">{one.iface}</span>,
  },
  {
    key: 'type',
    title: t('network.type'),
    wide: true,
    sort: (one) => typeText(one.type),
    render: (one) => typeText(one.type),
  },
  {
    key: 'active',
    title: t('column.status'),
    wide: true,
    sort: (one) => one.active ?? 0,
    render: (one) => (
      <Badge tone={one.active ? 'good' : 'quiet'}>{one.active ? t('network.up') : t('network.down')}</Badge>
    ),
  },
  {
    key: 'address',
    title: t('network.address'),
    sort: (one) => one.cidr ?? one.cidr6,
    render: (one) => (
      <span className="ry-id">
        {[one.method === 'dhcp' ? 'DHCP' : one.cidr, one.cidr6].filter(Boolean).join(', ') || '–'}
      </span>
    ),
  },
  {
    key: 'gateway',
    title: t('network.gateway'),
    wide: true,
    render: (one) => (
      <span className="ry-id">{[one.gateway, one.gateway6].filter(Boolean).join(', ') || '–'}</span>
    ),
  },
  {
    key: 'ports',
    title: t('network.ports'),
    wide: true,
    render: (one) => <span className="ry-id">{lowerOf(one).join(' ') || '–'}</span>,
  },
  {
    key: 'comment',
    title: t('hostNetwork.comment'),
    large: true,
    render: (one) => one.comments?.trim() ?? '',
  },
];
