import { Button } from '@patternfly/react-core';
import { type ReactNode, useState } from 'react';
import { useCan, usePathsWith } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Panel } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { editAndRemoveEntries } from '../../../components/tables/row-entries.ts';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import type { Inputs } from '../../../forms/core/edit-request.ts';
import { type Translate, useT } from '../../../i18n/index.ts';
import ObjectPermissions from '../../permissions/object-permissions.tsx';
import { fabrics, ipams, type Kind, nameOf, vnets, zones } from './kinds.ts';
import { keyLabel, optionLabel, stateLabel } from './labels.ts';
import { ObjectDialog } from './object-dialog.tsx';
import { polled, refreshSdn } from './refresh.ts';
import { acceptedBy, cellText, pick, rowsIn } from './rows.ts';
import { StatusDialog } from './status-dialog.tsx';

function columnsOf(t: Translate, kind: Kind): Column<Inputs>[] {
  const text = (row: Inputs, key: string) => {
    if (key === 'snat') return t(row.snat ? 'word.yes' : 'word.no');
    return key === 'nodes' && !row.nodes ? t('sdn.allNodes') : cellText(row[key]);
  };
  return [
    {
      key: 'name',
      title: keyLabel(t, kind.keys[0] ?? ''),
      sort: (row) => nameOf(kind, row),
      render: (row) => <span className="ry-id">{nameOf(kind, row)}</span>,
    },
    ...kind.columns.map(
      (key): Column<Inputs> => ({
        key,
        title: optionLabel(t, key),
        wide: true,
        sort: (row) => text(row, key),
        render: (row) => text(row, key),
      }),
    ),
    {
      key: 'state',
      title: t('column.status'),
      render: ({ state }) => <Badge tone={state ? 'warn' : 'quiet'}>{stateLabel(t, state)}</Badge>,
    },
  ];
}

/** Lists the objects of one kind with their pending values. */
export function ObjectTable({ kind, parent = {}, title }: { kind: Kind; parent?: Inputs; title?: string }) {
  const t = useT();
  const can = useCan();
  const { list, remove } = kind.methods;
  const query = acceptedBy(list, { ...parent, pending: true });
  const answer = useCall(list, query, polled);
  const [dialog, setDialog] = useState<ReactNode>();
  const close = () => setDialog(undefined);
  const mayChange = (row: Inputs) => can(`/sdn/${kind.aclPath(row)}`, 'SDN.Allocate');
  const ownsZone = usePathsWith('SDN.Allocate').some((path) => path.startsWith('/sdn/zones/'));
  const mayAdd =
    mayChange({ zone: '', vnet: '', id: '', 'route-map-id': '', ...parent }) || (kind === vnets && ownsZone);
  const removal = (row: Inputs) => (
    <ConfirmDialog
      title={t('access.removeTitle', { name: nameOf(kind, row) })}
      confirm={t('action.remove')}
      onClose={close}
      request={requestOf(remove, acceptedBy(remove, { ...parent, ...pick(row, kind.keys) }))}
      refresh={refreshSdn}
    >
      <p>{t(query.pending ? 'sdn.removePending' : 'sdn.removeNow')}</p>
    </ConfirmDialog>
  );
  const entries = (row: Inputs): MenuEntry[] => {
    if (row.state === 'deleted' || (kind === ipams && row.ipam === 'pve')) return [];
    const changes = editAndRemoveEntries(t, (mode) =>
      setDialog(
        mode === 'edit' ? (
          <ObjectDialog kind={kind} parent={parent} saved={row} onClose={close} />
        ) : (
          removal(row)
        ),
      ),
    ).map((entry) => ({ ...entry, reason: mayChange(row) ? undefined : t('reason.noPermission') }));
    if (![zones, vnets, fabrics].includes(kind)) return changes;
    const permissions = (
      <Dialog size="large" title={`${t('tab.permissions')}: ${nameOf(kind, row)}`} onClose={close}>
        <ObjectPermissions path={`/sdn/${kind.aclPath(row)}`} />
      </Dialog>
    );
    const status = {
      key: 'status',
      label: t('column.status'),
      onClick: () => setDialog(<StatusDialog row={row} onClose={close} />),
    };
    return [
      ...(row.state === 'new' ? [] : [status]),
      { key: 'permissions', label: t('tab.permissions'), onClick: () => setDialog(permissions) },
      ...changes,
    ];
  };
  const label = title ?? t(kind.title);
  const add = (
    <Button
      size="sm"
      variant="secondary"
      isDisabled={!mayAdd}
      onClick={() => setDialog(<ObjectDialog kind={kind} parent={parent} onClose={close} />)}
    >
      {t(kind.add)}
    </Button>
  );
  return (
    <Panel title={label} actions={add}>
      <Loaded answer={answer}>
        {(data) => (
          <DataTable<Inputs>
            inline
            label={label}
            rows={rowsIn(data)}
            rowKey={(row) => kind.keys.map((key) => row[key]).join()}
            columns={columnsOf(t, kind)}
            menu={{ nameOf: (row) => nameOf(kind, row), entries }}
            empty={<p className="ry-subtle">{t(kind.about)}</p>}
          />
        )}
      </Loaded>
      {dialog}
    </Panel>
  );
}
