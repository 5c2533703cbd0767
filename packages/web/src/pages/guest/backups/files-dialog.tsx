import { Breadcrumb, BreadcrumbItem, Button } from '@patternfly/react-core';
import { ApiError } from '@ryokan/api/client.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import { backupRestoreFile, putBackPrivileges } from '@ryokan/api/methods/backup/backup-restore.ts';
import { backupUnpackDisk } from '@ryokan/api/methods/backup/backup-verification.ts';
import { fileRestoreList } from '@ryokan/api/methods/backup/file-restore.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { useFormerGuests } from '../../../api/former-guests.ts';
import { useGuest } from '../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { guestDisplayName } from '../../../api/rows.ts';
import { run, waitForTaskSuccess } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import type { Volume } from '../../../api/volumes.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import { storageOf } from './restore-target.ts';

type Entry = ResultOf<typeof fileRestoreList>[number];

/** Dialog for browsing a backup and downloading individual files and directories, or putting them back. */
export default function FilesDialog(props: { node: string; volume: Volume; onClose: () => void }) {
  const t = useT();
  const format = useFormat();
  const { node, volume, onClose } = props;
  const [path, setPath] = useState<readonly Entry[]>([]);
  const [putBack, setPutBack] = useState<string>();
  const can = useCan();
  const { guest } = useGuest(volume.vmid ?? 0);
  const isFormer = useFormerGuests([volume], node)(volume) !== undefined;
  const container =
    guest?.type === 'lxc' &&
    !guest.template &&
    !isFormer &&
    /vzdump-lxc-|backup\/ct\//.test(volume.volid) &&
    putBackPrivileges.every((privilege) => canOnGuest(can, guest, privilege))
      ? guest
      : undefined;
  const volumeParams = { node, storage: storageOf(volume.volid), volume: volume.volid };
  const { data, error, refetch } = useCall(fileRestoreList, {
    ...volumeParams,
    filepath: path.at(-1)?.filepath ?? '/',
  });
  const warning = path.map((entry) => textIn(entry, 'warning')).find(Boolean);
  const link = ({ filepath }: Entry) => {
    const query = new URLSearchParams({ volume: volume.volid, filepath });
    return `/api2/json/nodes/${volumeParams.node}/storage/${volumeParams.storage}/file-restore/download?${query}`;
  };
  const columns: Column<Entry>[] = [
    {
      key: 'name',
      title: t('column.name'),
      sort: (entry) => entry.text,
      render: (entry) =>
        entry.leaf ? (
          entry.text
        ) : (
          <Button variant="link" isInline onClick={() => setPath([...path, entry])}>
            {entry.text}
          </Button>
        ),
    },
    {
      key: 'size',
      title: t('column.size'),
      width: 'min(7rem, 22vw)',
      numeric: true,
      sort: (entry) => entry.size,
      render: (entry) => (entry.size === undefined || entry.type === 'd' ? '' : format.bytes(entry.size)),
    },
    {
      key: 'time',
      title: t('content.date'),
      width: '11rem',
      wide: true,
      sort: (entry) => entry.mtime,
      render: (entry) => (entry.mtime ? <Time at={entry.mtime} /> : ''),
    },
    {
      key: 'save',
      title: '',
      width: container ? 'min(13rem, 46vw)' : 'min(8rem, 28vw)',
      render: (entry) =>
        entry.type === 'v' ? null : (
          <span className="ry-inline-list">
            <a href={link(entry)} download>
              {t('word.download')}
            </a>
            {container ? (
              <Button
                variant="link"
                isInline
                onClick={() => setPutBack([...path, entry].map(({ text }) => `/${text}`).join(''))}
              >
                {t('backup.putBack')}
              </Button>
            ) : null}
          </span>
        ),
    },
  ];
  return (
    <Dialog title={t('bootTest.files')} about={t('backup.filesAbout')} size="large" onClose={onClose}>
      <Breadcrumb aria-label={t('bootTest.files')}>
        {[{ text: t('backup.filesTop') }, ...path].map((crumb, index) => (
          <BreadcrumbItem
            key={index === 0 ? '/' : path[index - 1]?.filepath}
            isActive={index === path.length}
          >
            {index === path.length ? (
              crumb.text
            ) : (
              <Button variant="link" isInline onClick={() => setPath(path.slice(0, index))}>
                {crumb.text}
              </Button>
            )}
          </BreadcrumbItem>
        ))}
      </Breadcrumb>
      {warning ? <Alert isInline variant="warning" title={localized(warning)} /> : null}
      {error instanceof ApiError && error.text?.id === 'backup.notUnpacked' ? (
        <PackedDisk node={node} volume={volume.volid} disk={path[0]?.text ?? ''} onUnpacked={refetch} />
      ) : error ? (
        <ErrorNotice error={error} onRetry={refetch} />
      ) : data ? (
        <DataTable<Entry>
          label={t('bootTest.files')}
          rows={data}
          rowKey={(entry) => entry.filepath}
          filterBy={(entry) => [entry.text]}
          initialSort={{ key: 'name' }}
          columns={columns}
          inline
          empty={<Empty title={t('backup.noFiles')}>{t('backup.noFilesBody')}</Empty>}
        />
      ) : (
        <Loading />
      )}
      {container && putBack ? (
        <ConfirmDialog
          title={t('backup.putBackTitle', { name: guestDisplayName(container) })}
          confirm={t('backup.putBack')}
          checks={
            container.status === 'running' ? [] : [{ state: 'error', text: t('backup.putBackStopped') }]
          }
          request={requestOf(backupRestoreFile, {
            node: container.node,
            vmid: container.vmid,
            volume: volume.volid,
            path: putBack,
          })}
          onClose={() => setPutBack(undefined)}
        >
          <p className="ry-id">{putBack}</p>
          <p>{t('backup.putBackBody')}</p>
        </ConfirmDialog>
      ) : null}
    </Dialog>
  );
}

/** Offers to unpack a disk in a backup archive, which is required before its files can be browsed. */
function PackedDisk(props: { node: string; volume: string; disk: string; onUnpacked: () => void }) {
  const t = useT();
  const { node, volume, disk, onUnpacked } = props;
  const [isBusy, setBusy] = useState(false);
  const unpack = async () => {
    setBusy(true);
    await run(t('backup.unpackFailed'), async () => {
      await waitForTaskSuccess(await api.call(backupUnpackDisk, { node, volume, disk }));
      onUnpacked();
    });
    setBusy(false);
  };
  return (
    <Empty
      title={t('backup.unpackTitle')}
      action={
        <Button isLoading={isBusy} isDisabled={isBusy} onClick={unpack}>
          {t('backup.unpack')}
        </Button>
      }
    >
      {t('backup.unpackBody')}
    </Empty>
  );
}
