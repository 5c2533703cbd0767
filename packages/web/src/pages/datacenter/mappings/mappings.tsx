import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import { useMemo, useState } from 'react';
import { useNodeNames } from '../../../api/hooks.ts';
import { useCanAnywhere } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded, type QueryState } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { editAndRemoveEntries } from '../../../components/tables/row-entries.ts';
import { useT } from '../../../i18n/index.ts';
import { MappingDialog } from './mapping-dialog.tsx';
import { entryText, type MappingRow, mappingKinds, mappingLists, mappingRow } from './mapping-kinds.ts';

type Open = { readonly mode: 'add' } | { readonly mode: 'edit' | 'remove'; readonly row: MappingRow };

/**
 * Page for resource mappings, which give node-local devices and directories a cluster-wide name so that a
 * guest can use them on any node.
 */
export default function Mappings() {
  const t = useT();
  const answer = useMappings();
  const mayChange = useCanAnywhere('Mapping.Modify');
  const [open, setOpen] = useState<Open>();
  return (
    <>
      <Loaded answer={answer}>
        {(rows) => (
          <DataTable<MappingRow>
            label={t('tab.mappings')}
            rows={rows}
            rowKey={(row) => `${row.kind}/${row.id}`}
            filterBy={(row) => [row.id, row.description, ...row.map]}
            initialSort={{ key: 'id' }}
            columns={[
              {
                key: 'id',
                title: t('column.name'),
                width: 'min(12rem, 25vw)',
                sort: (row) => row.id,
                render: (row) => <span className="ry-id">{row.id}</span>,
              },
              {
                key: 'kind',
                title: t('word.type'),
                width: '10rem',
                wide: true,
                sort: (row) => row.kind,
                render: (row) => t(mappingKinds[row.kind].label),
              },
              { key: 'map', title: t('mappings.entries'), render: (row) => <Entries row={row} /> },
              {
                key: 'description',
                title: t('access.comment'),
                width: '12rem',
                wide: true,
                render: (row) => row.description,
              },
            ]}
            menu={{
              nameOf: ({ id }) => id,
              entries: (row) => (mayChange ? editAndRemoveEntries(t, (mode) => setOpen({ mode, row })) : []),
            }}
            empty={
              <Empty of="mappings" title={t('mappings.none')}>
                {t('mappings.noneBody')}
              </Empty>
            }
            actions={
              mayChange ? (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setOpen({ mode: 'add' })}>
                  {t('mappings.add')}
                </Button>
              ) : null
            }
          />
        )}
      </Loaded>
      {open?.mode === 'remove' ? (
        <RemoveMapping row={open.row} onClose={() => setOpen(undefined)} />
      ) : open ? (
        <MappingDialog row={open.mode === 'edit' ? open.row : undefined} onClose={() => setOpen(undefined)} />
      ) : null}
    </>
  );
}

/** Fetches the mappings of all kinds and checks them for problems on the first node. */
function useMappings(): QueryState<readonly MappingRow[]> {
  const [node] = useNodeNames();
  const params = node === undefined ? {} : { 'check-node': node };
  const pci = useCall(mappingKinds.pci.methods.list, params);
  const usb = useCall(mappingKinds.usb.methods.list, params);
  const dir = useCall(mappingKinds.dir.methods.list, params);
  const data = useMemo(
    () =>
      pci.data && usb.data && dir.data
        ? [
            ...pci.data.map((mapping) => mappingRow('pci', mapping)),
            ...usb.data.map((mapping) => mappingRow('usb', mapping)),
            ...dir.data.map((mapping) => mappingRow('dir', mapping)),
          ]
        : undefined,
    [pci.data, usb.data, dir.data],
  );
  const refetch = () => Promise.all([pci.refetch(), usb.refetch(), dir.refetch()]);
  return { data, error: pci.error ?? usb.error ?? dir.error, refetch };
}

function Entries({ row }: { row: MappingRow }) {
  return (
    <span title={row.problems.join('\n')}>
      <span className="ry-id">{row.map.map((text) => entryText(row.kind, text)).join(', ')}</span>
      {row.problems.length > 0 ? <span className="ry-pending-note"> {row.problems.join('; ')}</span> : null}
    </span>
  );
}

function RemoveMapping({ row, onClose }: { row: MappingRow; onClose: () => void }) {
  const t = useT();
  return (
    <ConfirmDialog
      title={t('access.removeTitle', { name: row.id })}
      confirm={t('action.remove')}
      onClose={onClose}
      request={requestOf(mappingKinds[row.kind].methods.remove, { id: row.id })}
      refresh={mappingLists}
    >
      <p>{t('mappings.removeBody')}</p>
    </ConfirmDialog>
  );
}
