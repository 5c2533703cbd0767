import type { ResultOf } from '@ryokan/api/method.ts';
import { setAsideList, setAsideRecover } from '@ryokan/api/methods/storage/set-aside.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useEffect, useState } from 'react';
import { useResources } from '../../api/hooks.ts';
import { onTaskEnd } from '../../api/live.ts';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { guestDisplayName, labelOf } from '../../api/rows.ts';
import { volumeName } from '../../api/volumes.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import { Time } from '../../components/time.tsx';
import { useFields } from '../../forms/core/use-fields.ts';
import { SelectField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import RemoveVolumeDialog from './remove-volume-dialog.tsx';

type KeptVolume = ResultOf<typeof setAsideList>[number];

const reasonOf = (volume: KeptVolume): string => localized(textIn(volume, 'reason') ?? '');

/** Lists the disks that were kept instead of deleted, with actions to recover and remove them. */
export default function SetAsideVolumes({ node, storage }: { node: string; storage: string }) {
  const t = useT();
  const format = useFormat();
  const [open, setOpen] = useState<{ readonly dialog: 'recover' | 'remove'; readonly volume: KeptVolume }>();
  const answer = useCall(setAsideList, { node, storage });
  const { refetch } = answer;
  useEffect(() => onTaskEnd((task) => task.node === node && void refetch()), [node, refetch]);
  const columns: Column<KeptVolume>[] = [
    {
      key: 'name',
      title: t('column.name'),
      width: 'min(17rem, 40vw)',
      sort: ({ volid }) => volid,
      render: ({ volid }) => (
        <span className="ry-id" title={volid}>
          {volumeName(volid)}
        </span>
      ),
    },
    {
      key: 'guest',
      title: t('setAside.guest'),
      width: '9rem',
      wide: true,
      sort: ({ vmid }) => vmid,
      render: (volume) => formerOwner(volume),
    },
    {
      key: 'reason',
      title: t('word.reason'),
      sort: reasonOf,
      render: (volume) => <span title={reasonOf(volume)}>{reasonOf(volume)}</span>,
    },
    {
      key: 'size',
      title: t('column.size'),
      width: 'min(7rem, 20vw)',
      numeric: true,
      sort: ({ size }) => size,
      render: ({ size }) => format.bytes(size),
    },
    {
      key: 'time',
      title: t('content.date'),
      width: '8rem',
      wide: true,
      sort: ({ time }) => time,
      render: ({ time }) => (time ? <Time at={time} /> : '–'),
    },
  ];
  const close = () => setOpen(undefined);
  return (
    <>
      <Loaded answer={answer}>
        {(volumes) => (
          <DataTable<KeptVolume>
            label={t('setAside.title')}
            rows={volumes}
            rowKey={({ volid }) => volid}
            filterBy={(volume) => [volume.volid, volume['guest-name'], reasonOf(volume)]}
            initialSort={{ key: 'name' }}
            columns={columns}
            menu={{
              nameOf: ({ volid }) => volumeName(volid),
              entries: (volume) => [
                ...(volume.format === 'leftover'
                  ? []
                  : [
                      {
                        key: 'recover',
                        label: t('setAside.recover'),
                        onClick: () => setOpen({ dialog: 'recover', volume }),
                      },
                    ]),
                {
                  key: 'remove',
                  label: t('action.remove'),
                  danger: true,
                  onClick: () => setOpen({ dialog: 'remove', volume }),
                },
              ],
            }}
            empty={<Empty title={t('setAside.empty')}>{t('setAside.emptyBody')}</Empty>}
          />
        )}
      </Loaded>
      {open?.dialog === 'recover' ? (
        <RecoverDialog node={node} storage={storage} volume={open.volume} onClose={close} />
      ) : null}
      {open?.dialog === 'remove' ? (
        <RemoveVolumeDialog
          node={node}
          storage={storage}
          volume={{ volid: open.volume.volid }}
          onClose={close}
        />
      ) : null}
    </>
  );
}

/** The guest may no longer exist, so its name comes from the record of the volume. */
function formerOwner({ vmid, 'guest-type': type, 'guest-name': name }: KeptVolume): string {
  if (vmid === undefined) return '';
  if (type === 'qemu' || type === 'lxc') return guestDisplayName({ type, vmid, name });
  return name ? `${vmid} (${name})` : String(vmid);
}

function RecoverDialog(props: { node: string; storage: string; volume: KeptVolume; onClose: () => void }) {
  const t = useT();
  const { node, storage, volume } = props;
  const types = volume['guest-type'] ?? (volume.format === 'subvol' ? 'lxc' : 'qemu lxc');
  const guests = useResources().rows.filter(
    (row) => row.node === node && types.split(' ').includes(row.type),
  );
  const [{ vmid }, bind] = useFields({
    // Nothing is preselected, because another guest may have the volume's VMID by now.
    vmid: '',
  });
  return (
    <FormDialog
      title={t('setAside.recoverTitle', { name: volumeName(volume.volid) })}
      submit={t('setAside.recover')}
      ready={vmid !== ''}
      onClose={props.onClose}
      request={requestOf(setAsideRecover, { node, storage, volume: volume.volid, vmid: Number(vmid) })}
    >
      <p>{reasonOf(volume)}</p>
      <SelectField
        {...bind('vmid', 'recover-guest')}
        name="vmid"
        required
        label={t('content.owner')}
        help={t('setAside.recoverHelp')}
        empty="–"
        choices={guests.map((guest) => ({
          value: String(guest.vmid),
          label: labelOf(guest),
        }))}
      />
    </FormDialog>
  );
}
