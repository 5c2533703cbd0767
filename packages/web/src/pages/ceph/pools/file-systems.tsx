import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { cephFsCreate, cephFsDestroy, cephFsList } from '@ryokan/api/methods/ceph/filesystems.ts';
import { useState } from 'react';
import { useSearchParams } from 'react-router';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Empty } from '../../../components/feedback/empty.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, NumberField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { Polled } from '../polled.tsx';
import { TaskDialog } from '../task-dialog.tsx';
import { useCeph } from '../use-ceph.ts';

type FileSystem = ResultOf<typeof cephFsList>[number];

export function FileSystems() {
  const t = useT();
  const { apiNode: node, mayModify } = useCeph();
  const [open, setOpen] = useState<'create' | FileSystem>();
  const close = () => setOpen(undefined);
  return (
    <>
      <Polled answer={useCall(cephFsList, { node })}>
        {(rows) => (
          <DataTable<FileSystem>
            label="CephFS"
            rows={rows}
            rowKey={({ name }) => name}
            filterBy={({ name }) => [name]}
            columns={[
              { key: 'name', title: t('column.name'), render: ({ name }) => name },
              {
                key: 'data',
                title: t('ceph.fs.dataPool'),
                render: (row) => row.data_pools?.join(', ') ?? row.data_pool,
              },
              {
                key: 'metadata',
                title: t('ceph.fs.metadataPool'),
                wide: true,
                render: (row) => row.metadata_pool,
              },
            ]}
            actions={
              mayModify ? <Button onClick={() => setOpen('create')}>{t('ceph.fs.create')}</Button> : null
            }
            menu={{
              nameOf: ({ name }) => name,
              entries: (row) =>
                mayModify
                  ? [{ key: 'destroy', label: t('ceph.destroy'), danger: true, onClick: () => setOpen(row) }]
                  : [],
            }}
            empty={<Empty title={t('ceph.fs.none')}>{t('ceph.fs.noneBody')}</Empty>}
          />
        )}
      </Polled>
      {open === 'create' ? <CreateDialog onClose={close} /> : null}
      {typeof open === 'object' ? <DestroyDialog name={open.name} onClose={close} /> : null}
    </>
  );
}

function CreateDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const { apiNode: node, summary } = useCeph();
  const [, setSearch] = useSearchParams();
  const [{ name, pgs, addsStorage }, bind] = useFields({ name: 'cephfs', pgs: '32', addsStorage: true });
  // The task takes over the standby server, so only the state before it counts.
  const [hasStandby] = useState(
    summary.daemons.some(({ type, state }) => type === 'mds' && state === 'standby'),
  );
  const remedy = { text: t('ceph.fs.showDaemons'), run: () => setSearch({ part: 'daemons' }) };
  return (
    <TaskDialog
      title={t('ceph.fs.create')}
      submit={t('word.create')}
      ready={name !== '' && pgs !== ''}
      rules={rulesOf(cephFsCreate)}
      checks={hasStandby ? [] : [{ state: 'warning', text: t('ceph.fs.needsStandby'), remedy }]}
      onClose={onClose}
      request={requestOf(cephFsCreate, { node, name, pg_num: Number(pgs), 'add-storage': addsStorage })}
    >
      <TextField {...bind('name', 'fs-name')} label={t('column.name')} required mono trim />
      <NumberField {...bind('pgs', 'fs-pg_num')} label={t('ceph.pgs')} required min={8} />
      <CheckField {...bind('addsStorage', 'fs-add-storage')} label={t('ceph.addStorage')} />
    </TaskDialog>
  );
}

function DestroyDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const t = useT();
  const { apiNode: node } = useCeph();
  const [{ pools, storages }, bind] = useFields({ pools: true, storages: true });
  const request = { node, name, 'remove-pools': pools, 'remove-storages': storages };
  return (
    <TaskDialog
      danger
      title={t('ceph.destroyTitle', { name })}
      submit={t('ceph.destroy')}
      destroys={name}
      risk={t('ceph.risk.data')}
      onClose={onClose}
      request={requestOf(cephFsDestroy, request)}
    >
      <p>{t('ceph.fs.destroyBody')}</p>
      <CheckField {...bind('pools', 'fs-remove-pools')} label={t('ceph.fs.removePools')} />
      <CheckField {...bind('storages', 'fs-remove-storages')} label={t('ceph.removeStorages')} />
    </TaskDialog>
  );
}
