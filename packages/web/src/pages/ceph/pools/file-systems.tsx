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
import { CheckField, NumberField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { NameConfirmation } from '../fields.tsx';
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
  const [name, setName] = useState('cephfs');
  const [pgs, setPgs] = useState('32');
  const [addsStorage, setAddsStorage] = useState(true);
  // The task takes over the standby server, so only the state before it counts.
  const [hasStandby] = useState(
    summary.daemons.some(({ type, state }) => type === 'mds' && state === 'standby'),
  );
  const remedy = { text: t('ceph.fs.showDaemons'), run: () => setSearch({ part: 'daemons' }) };
  return (
    <TaskDialog
      title={t('ceph.fs.create')}
      submit={t('ceph.create')}
      ready={name !== '' && pgs !== ''}
      rules={rulesOf(cephFsCreate)}
      checks={hasStandby ? [] : [{ state: 'warning', text: t('ceph.fs.needsStandby'), remedy }]}
      onClose={onClose}
      request={requestOf(cephFsCreate, { node, name, pg_num: Number(pgs), 'add-storage': addsStorage })}
    >
      <TextField
        id="fs-name"
        label={t('column.name')}
        required
        mono
        value={name}
        onChange={(value) => setName(value.trim())}
      />
      <NumberField id="fs-pg_num" label={t('ceph.pgs')} required min={8} value={pgs} onChange={setPgs} />
      <CheckField
        id="fs-add-storage"
        label={t('ceph.addStorage')}
        value={addsStorage}
        onChange={setAddsStorage}
      />
    </TaskDialog>
  );
}

function DestroyDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const t = useT();
  const { apiNode: node } = useCeph();
  const [typed, setTyped] = useState('');
  const [pools, setPools] = useState(true);
  const [storages, setStorages] = useState(true);
  const request = { node, name, 'remove-pools': pools, 'remove-storages': storages };
  return (
    <TaskDialog
      danger
      title={t('ceph.destroyTitle', { name })}
      submit={t('ceph.destroy')}
      ready={typed === name}
      risk={t('ceph.risk.data')}
      onClose={onClose}
      request={requestOf(cephFsDestroy, request)}
    >
      <p>{t('ceph.fs.destroyBody')}</p>
      <CheckField id="fs-remove-pools" label={t('ceph.fs.removePools')} value={pools} onChange={setPools} />
      <CheckField
        id="fs-remove-storages"
        label={t('ceph.removeStorages')}
        value={storages}
        onChange={setStorages}
      />
      <NameConfirmation name={name} value={typed} onChange={setTyped} />
    </TaskDialog>
  );
}
