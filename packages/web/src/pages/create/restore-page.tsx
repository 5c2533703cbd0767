import { Button } from '@patternfly/react-core';
import { useState } from 'react';
import { useFormerGuests } from '../../api/former-guests.ts';
import { guestNameOf } from '../../api/guest-names.ts';
import { useStorages, useVolumes, type Volume } from '../../api/volumes.ts';
import { DamageBadges } from '../../components/damage-badges.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import RestoreVolumeDialog from '../storage/restore-volume-dialog.tsx';
import { PlainPage } from './create-page.tsx';
import { useNodeSelect } from './node-select.tsx';

/** Lists the backups on all storages of a node, including those of removed guests. */
export default function RestorePage() {
  const t = useT();
  const format = useFormat();
  const [node, nodeSelect] = useNodeSelect();
  const { volumes, loaded, isError } = useVolumes(node, 'backup');
  const isIncomplete = useStorages(node, 'backup').inactive.length > 0 || isError;
  const [chosen, setChosen] = useState<Volume>();
  const formerOf = useFormerGuests(volumes, node);
  const nameOf = (volume: Volume) => formerOf(volume)?.name ?? guestNameOf(volume.vmid ?? 0);
  const columns: Column<Volume>[] = [
    {
      key: 'guest',
      title: t('content.owner'),
      sort: ({ vmid }) => vmid,
      render: (volume) => (
        <>
          <DamageBadges volume={volume} /> {nameOf(volume)}
        </>
      ),
    },
    {
      key: 'ctime',
      title: t('content.date'),
      sort: ({ ctime }) => ctime,
      render: ({ ctime }) => (ctime ? format.dateTime(ctime) : '–'),
    },
    { key: 'notes', title: t('notes.title'), wide: true, render: ({ notes }) => notes },
    { key: 'storage', title: t('column.storage'), wide: true, render: ({ volid }) => volid.split(':')[0] },
    {
      key: 'restore',
      title: t('table.actions'),
      width: '7rem',
      render: (volume) => (
        <Button variant="link" isInline onClick={() => setChosen(volume)}>
          {t('content.restore')}
        </Button>
      ),
    },
  ];
  return (
    <PlainPage title={t('create.restore')}>
      {isIncomplete ? <Alert isInline variant="warning" title={t('images.incomplete')} /> : null}
      <DataTable<Volume>
        wraps
        label={t('content.backup')}
        rows={volumes.filter(({ vmid }) => vmid !== undefined)}
        rowKey={({ volid }) => volid}
        filterBy={(volume) => [volume.volid, nameOf(volume), volume.notes]}
        initialSort={{ key: 'ctime', descending: true }}
        columns={columns}
        actions={nodeSelect}
        empty={loaded ? <Empty title={t('protection.noVisibleBackup')} /> : <Loading />}
      />
      {chosen ? (
        <RestoreVolumeDialog node={node} volume={chosen} onClose={() => setChosen(undefined)} />
      ) : null}
    </PlainPage>
  );
}
