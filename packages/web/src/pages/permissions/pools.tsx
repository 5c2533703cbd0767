import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import { poolCreate, poolDelete, poolList } from '@ryokan/api/methods/access/pools.ts';
import { type ReactNode, useState } from 'react';
import { useCan, usePathsWith } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { DataTable } from '../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../components/tables/row-menu.tsx';
import { useEditForm } from '../../forms/core/edit-form.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { TextField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { QuotaDialog } from '../quotas/quota-dialogs.tsx';
import { QuotaCell, useQuotas } from '../quotas/quota-usage.tsx';
import ObjectPermissions from './object-permissions.tsx';
import { PoolMembers } from './pool-members.tsx';

type Pool = ResultOf<typeof poolList>[number];
type Open =
  { readonly kind: 'members' | 'permissions' | 'remove'; readonly pool: string } | { readonly kind: 'add' };

export default function Pools() {
  const t = useT();
  const answer = useCall(poolList, {});
  const [open, setOpen] = useState<Open>();
  const [quotaDialog, setQuotaDialog] = useState<ReactNode>();
  const close = () => setQuotaDialog(undefined);
  const format = useFormat();
  const can = useCan();
  const mayAdd =
    usePathsWith('Pool.Allocate').some((path) => path.startsWith('/pool/')) ||
    can('/pool/*', 'Pool.Allocate');
  const quotas = useQuotas();
  const quotaOf = (pool: string) => quotas.data?.find(({ poolid }) => poolid === pool);
  const quotaEntries = (pool: string): MenuEntry[] => {
    if (!quotas.data || !can(`/pool/${pool}`, 'Pool.Allocate')) return [];
    const quota = quotaOf(pool);
    return [
      {
        key: 'quota',
        label: t('quotas.quota'),
        onClick: () => setQuotaDialog(<QuotaDialog pool={pool} quota={quota} onClose={close} />),
      },
    ];
  };
  const entries = ({ poolid: pool }: Pool): MenuEntry[] => [
    { key: 'members', label: t('access.members'), onClick: () => setOpen({ kind: 'members', pool }) },
    {
      key: 'permissions',
      label: t('tab.permissions'),
      onClick: () => setOpen({ kind: 'permissions', pool }),
    },
    ...quotaEntries(pool),
    {
      key: 'remove',
      label: t('action.remove'),
      danger: true,
      reason: can(`/pool/${pool}`, 'Pool.Allocate') ? undefined : t('reason.noPermission'),
      onClick: () => setOpen({ kind: 'remove', pool }),
    },
  ];
  return (
    <>
      {quotas.error ? <ErrorNotice error={quotas.error} /> : null}
      <Loaded answer={answer}>
        {(pools) => (
          <DataTable<Pool>
            label={t('word.pools')}
            rows={pools}
            rowKey={(pool) => pool.poolid}
            filterBy={(pool) => [pool.poolid, pool.comment]}
            initialSort={{ key: 'poolid' }}
            columns={[
              {
                key: 'poolid',
                title: t('word.pool'),
                sort: (pool) => pool.poolid,
                render: (pool) => <span className="ry-id">{pool.poolid}</span>,
              },
              {
                key: 'comment',
                title: t('access.comment'),
                wide: true,
                render: (pool) => pool.comment ?? '',
              },
              {
                key: 'quota',
                title: t('quotas.quota'),
                wide: true,
                render: ({ poolid }) => <QuotaCell quota={quotaOf(poolid)} />,
              },
              {
                key: 'end',
                title: t('quotas.end'),
                render: ({ poolid }) => {
                  const end = quotaOf(poolid)?.['effective-end'];
                  return end === undefined ? '' : format.dateTime(end);
                },
              },
            ]}
            menu={{ nameOf: ({ poolid }) => poolid, entries }}
            empty={
              <Empty of="pools" title={t('rights.poolsNone')}>
                {t('rights.poolsNoneBody')}
              </Empty>
            }
            actions={
              mayAdd && (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setOpen({ kind: 'add' })}>
                  {t('rights.poolAdd')}
                </Button>
              )
            }
          />
        )}
      </Loaded>
      {quotaDialog}
      {open ? <PoolDialog open={open} onClose={() => setOpen(undefined)} /> : null}
    </>
  );
}

function PoolDialog({ open, onClose }: { open: Open; onClose: () => void }) {
  const t = useT();
  if (open.kind === 'add') return <AddPool onClose={onClose} />;
  const { pool } = open;
  if (open.kind === 'members') return <PoolMembers pool={pool} onClose={onClose} />;
  if (open.kind === 'remove') {
    return (
      <ConfirmDialog
        title={t('access.removeTitle', { name: pool })}
        confirm={t('action.remove')}
        onClose={onClose}
        request={requestOf(poolDelete, { poolid: pool })}
        refresh={[poolList]}
      >
        <p>{t('rights.poolRemoveBody')}</p>
      </ConfirmDialog>
    );
  }
  return (
    <Dialog size="large" title={t('rights.poolPermissions', { pool })} onClose={onClose}>
      <ObjectPermissions path={`/pool/${pool}`} />
    </Dialog>
  );
}

function AddPool({ onClose }: { onClose: () => void }) {
  const t = useT();
  const form = useEditForm(poolCreate, undefined);
  const { poolid = '' } = form.values;
  return (
    <FormDialog
      title={t('rights.poolAdd')}
      submit={t('access.add')}
      rules={rulesOf(poolCreate)}
      ready={poolid !== ''}
      onClose={onClose}
      request={requestOf(poolCreate, { ...form.values, poolid })}
      refresh={[poolList]}
    >
      <TextField
        id="pool-id"
        {...form.text('poolid')}
        name={['poolid', 'access.noParentPool']}
        label={t('word.pool')}
        help={t('rights.poolHelp')}
        required
        mono
      />
      <TextField id="pool-comment" label={t('access.comment')} {...form.text('comment')} />
    </FormDialog>
  );
}
