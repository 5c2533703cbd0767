import { type CephFlag, cephFlags, cephFlagUpdate } from '@ryokan/api/methods/ceph/control.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';
import { Polled } from '../polled.tsx';
import { refreshCeph, useCeph } from '../use-ceph.ts';

const effects: Readonly<Record<CephFlag, PlainKey>> = {
  nobackfill: 'ceph.flag.nobackfill',
  'nodeep-scrub': 'ceph.flag.nodeepScrub',
  nodown: 'ceph.flag.nodown',
  noin: 'ceph.flag.noin',
  noout: 'ceph.flag.noout',
  norebalance: 'ceph.flag.norebalance',
  norecover: 'ceph.flag.norecover',
  noscrub: 'ceph.flag.noscrub',
  notieragent: 'ceph.flag.notieragent',
  noup: 'ceph.flag.noup',
  pause: 'ceph.flag.pause',
};

interface Flag {
  readonly name: CephFlag;
  readonly value: 0 | 1;
}

export function Flags() {
  const t = useT();
  const { mayModify } = useCeph();
  const [open, setOpen] = useState<Flag>();
  const actionOf = ({ value }: Flag) => t(value ? 'ceph.flag.clear' : 'ceph.flag.set');
  return (
    <>
      <Polled answer={useCall(cephFlags, {}, { everyMs: 15_000 })}>
        {(flags) => (
          <DataTable<Flag>
            wraps
            label={t('ceph.flags')}
            rows={flags}
            rowKey={({ name }) => name}
            filterBy={({ name }) => [name, t(effects[name])]}
            columns={[
              {
                key: 'name',
                title: t('column.name'),
                width: '9rem',
                render: ({ name }) => <span className="ry-id">{name}</span>,
              },
              {
                key: 'value',
                title: t('column.status'),
                width: '7rem',
                render: ({ value }) => (
                  <Badge tone={value ? 'warn' : 'quiet'}>{t(value ? 'ceph.on' : 'ceph.off')}</Badge>
                ),
              },
              {
                key: 'effect',
                title: t('ceph.flag.effect'),
                wide: true,
                render: ({ name }) => t(effects[name]),
              },
            ]}
            menu={{
              nameOf: ({ name }) => name,
              entries: (flag) =>
                mayModify ? [{ key: 'toggle', label: actionOf(flag), onClick: () => setOpen(flag) }] : [],
            }}
            empty={null}
          />
        )}
      </Polled>
      {open ? (
        <ConfirmDialog
          title={t(open.value ? 'ceph.flag.clearTitle' : 'ceph.flag.setTitle', { name: open.name })}
          confirm={actionOf(open)}
          danger={!open.value}
          onClose={() => setOpen(undefined)}
          request={requestOf(cephFlagUpdate, { flag: open.name, value: !open.value })}
          refresh={refreshCeph}
        >
          <p>{t('ceph.flag.whileSet', { effect: t(effects[open.name]) })}</p>
        </ConfirmDialog>
      ) : null}
    </>
  );
}
