import { Button } from '@patternfly/react-core';
import DownloadIcon from '@patternfly/react-icons/dist/esm/icons/download-icon';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import UploadIcon from '@patternfly/react-icons/dist/esm/icons/upload-icon';
import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { lazy, Suspense, useEffect, useState } from 'react';
import { Link, useNavigate } from 'react-router';
import { useFormerGuests } from '../../api/former-guests.ts';
import { useGuest, useResources } from '../../api/hooks.ts';
import { onTaskEnd } from '../../api/live.ts';
import { useCall } from '../../api/query.ts';
import { guestDisplayName, pathOf } from '../../api/rows.ts';
import { hasAreaPrivilege } from '../../api/session.ts';
import { type ContentType, type Volume, volumeName } from '../../api/volumes.ts';
import { Badge } from '../../components/badge.tsx';
import { BootTestBadge } from '../../components/boot-test-badge.tsx';
import { DamageBadges } from '../../components/damage-badges.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../components/tables/row-menu.tsx';
import { Time } from '../../components/time.tsx';
import { type PlainKey, useT } from '../../i18n/index.ts';
import { isWritableStorage } from '../../util/storage-type.ts';
import { useFormat } from '../../util/use-format.ts';
import { useLaunchPath } from '../launch/launch-path.ts';
import { useBackupProtection } from './backup-protection.ts';

const UploadDialog = lazy(() =>
  import('../../forms/upload-dialog.tsx').then((all) => ({ default: all.UploadDialog })),
);
const DownloadDialog = lazy(() => import('./download-dialog.tsx'));
const CopyVolumeDialog = lazy(() => import('./copy-volume-dialog.tsx'));
const RestoreVolumeDialog = lazy(() => import('./restore-volume-dialog.tsx'));
const FilesDialog = lazy(() => import('../guest/backups/files-dialog.tsx'));
const BootTestDialog = lazy(() => import('../guest/backups/boot-test-dialog.tsx'));
const TestResultDialog = lazy(() => import('../guest/backups/test-result-dialog.tsx'));
const VolumeNotesDialog = lazy(() => import('./volume-notes-dialog.tsx'));
const RemoveVolumeDialog = lazy(() => import('./remove-volume-dialog.tsx'));

/** Content types that can be uploaded as a file. */
const uploadable = ['iso', 'vztmpl', 'import'] as const;
type Uploadable = (typeof uploadable)[number];

const emptyTexts: Readonly<Record<ContentType, PlainKey>> = {
  iso: 'content.emptyIso',
  images: 'content.emptyImages',
  rootdir: 'content.emptyImages',
  vztmpl: 'content.emptyVztmpl',
  backup: 'content.emptyBackup',
  snippets: 'content.emptySnippets',
  import: 'content.emptyImport',
};

const TemplateDialog = lazy(() => import('../../forms/templates/template-dialog.tsx'));

/**
 * Content types from which a guest can be created. Each entry holds the wizard's path, the query parameter
 * for the volume, and the link text.
 */
const createGuestLinks: Readonly<
  Partial<Record<ContentType, { readonly path: string; readonly param: string; readonly title: PlainKey }>>
> = {
  import: { path: '/create/import', param: 'volume', title: 'import.open' },
  vztmpl: { path: '/create/lxc', param: 'template', title: 'create.container' },
};

type Open =
  | { readonly dialog: 'upload' | 'download' | 'template' }
  | {
      readonly dialog: 'copy' | 'remove' | 'restore' | 'files' | 'test' | 'result' | 'notes';
      readonly volume: Volume;
    };

/** Lists the volumes of one content type on a storage, with actions to upload, download and remove them. */
export function StorageContent({
  node,
  storage,
  content,
}: {
  node: string;
  storage: string;
  content: ContentType;
}) {
  const t = useT();
  const format = useFormat();
  const navigate = useNavigate();
  const protection = useBackupProtection();
  const launchPath = useLaunchPath(node, content === 'vztmpl' || content === 'import');
  const [open, setOpen] = useState<Open>();
  const answer = useCall(volumeList, { node, storage, content });
  const { refetch } = answer;
  const formerOf = useFormerGuests(content === 'backup' ? (answer.data ?? []) : [], node);
  const { rows } = useResources();
  const isWritable = isWritableStorage({ type: rows.find((row) => row.storage === storage)?.plugintype });
  const isShared = rows.some((row) => row.storage === storage && row.shared === 1);
  useEffect(
    () =>
      onTaskEnd((task) => {
        if (isShared || task.node === node) void refetch();
      }),
    [node, isShared, refetch],
  );
  const createLink = createGuestLinks[content];
  const kind = uploadable.find((type) => isWritable && type === content);
  const actions =
    kind && hasAreaPrivilege('storage', 'Datastore.AllocateTemplate') ? (
      <>
        <Button
          icon={kind === 'vztmpl' ? <PlusIcon /> : <UploadIcon />}
          onClick={() => setOpen({ dialog: kind === 'vztmpl' ? 'template' : 'upload' })}
        >
          {t(kind === 'vztmpl' ? 'templates.add' : 'upload.open')}
        </Button>
        <Button variant="secondary" icon={<DownloadIcon />} onClick={() => setOpen({ dialog: 'download' })}>
          {t('download.open')}
        </Button>
      </>
    ) : null;
  const columns: Column<Volume>[] = [
    {
      key: 'name',
      title: t('column.name'),
      sort: (volume) => volume.volid,
      render: (volume) => (
        <>
          {content === 'backup' ? (
            <>
              {volume.protected ? <Badge tone="info">{t('backup.protected')}</Badge> : null}
              <DamageBadges volume={volume} />{' '}
            </>
          ) : null}
          <span className="ry-id" title={volume.volid}>
            {volumeName(volume.volid)}
          </span>
        </>
      ),
    },
    ...(content === 'images' || content === 'backup' || content === 'rootdir'
      ? [
          {
            key: 'vmid',
            title: t('content.owner'),
            width: 'min(12rem, 24vw)',
            sort: (volume: Volume) => volume.vmid,
            render: (volume: Volume) => (
              <>
                {(content === 'backup' && volume.vmid && formerOf(volume)?.name) ||
                  (volume.vmid ? <Owner vmid={volume.vmid} /> : '–')}{' '}
                {volume.orphaned ? (
                  <Badge tone="warn" title={t('content.orphanedHelp')}>
                    {t('content.orphaned')}
                  </Badge>
                ) : null}
              </>
            ),
          },
        ]
      : []),
    content === 'backup'
      ? {
          key: 'notes',
          title: t('notes.title'),
          wide: true,
          sort: (volume) => volume.notes,
          render: ({ notes }) => <span title={notes}>{notes}</span>,
        }
      : {
          key: 'format',
          title: t('column.format'),
          width: '7rem',
          wide: true,
          sort: (volume) => volume.format,
          render: (volume) => volume.format,
        },
    ...(content === 'backup'
      ? [
          {
            key: 'test',
            title: t('bootTest.start'),
            width: '8.5rem',
            wide: true,
            render: (volume: Volume) => (
              <BootTestBadge
                test={volume['boot-test']}
                onOpen={() => setOpen({ dialog: 'result', volume })}
              />
            ),
          },
        ]
      : []),
    {
      key: 'size',
      title: t('column.size'),
      width: 'min(8rem, 20vw)',
      numeric: true,
      sort: (volume) => volume.size,
      render: (volume) => format.bytes(volume.size ?? 0),
    },
    {
      key: 'ctime',
      title: t('content.date'),
      width: content === 'backup' ? '13rem' : '10rem',
      wide: true,
      sort: (volume) => volume.ctime,
      // Show an absolute date for backups, because users choose a restore point by date.
      render: ({ ctime }) =>
        !ctime ? '–' : content === 'backup' ? format.dateTime(ctime) : <Time at={ctime} />,
    },
  ];
  const entries = (volume: Volume): MenuEntry[] => [
    ...[launchPath(volume.volid) ?? []]
      .flat()
      .map((path) => ({ key: 'launch', label: t('launch.submit'), onClick: () => navigate(path) })),
    ...(createLink && hasAreaPrivilege('vms', 'VM.Allocate')
      ? [
          {
            key: 'use',
            label: t(createLink.title),
            onClick: () =>
              navigate(
                `${createLink.path}?${new URLSearchParams({ node, [createLink.param]: volume.volid })}`,
              ),
          },
        ]
      : []),
    ...(content === 'backup' && volume.vmid !== undefined && hasAreaPrivilege('vms', 'VM.Allocate')
      ? [
          {
            key: 'restore',
            label: t('content.restore'),
            onClick: () => setOpen({ dialog: 'restore', volume }),
          },
        ]
      : []),
    ...(content === 'backup' && volume.vmid !== undefined && hasAreaPrivilege('vms', 'VM.Backup')
      ? [
          { key: 'files', label: t('bootTest.files'), onClick: () => setOpen({ dialog: 'files', volume }) },
          { key: 'test', label: t('bootTest.start'), onClick: () => setOpen({ dialog: 'test', volume }) },
        ]
      : []),
    ...(content === 'backup'
      ? [
          {
            key: 'notes',
            label: t('content.editNotes'),
            onClick: () => setOpen({ dialog: 'notes', volume }),
          },
          protection.entry(node, volume),
        ]
      : []),
    ...(kind && hasAreaPrivilege('storage', 'Datastore.Allocate')
      ? [{ key: 'copy', label: t('copy.open'), onClick: () => setOpen({ dialog: 'copy', volume }) }]
      : []),
    ...(isWritable
      ? [
          {
            key: 'remove',
            label: t('action.remove'),
            danger: true,
            reason: protection.removalObstacle(volume),
            onClick: () => setOpen({ dialog: 'remove', volume }),
          },
        ]
      : []),
  ];
  return (
    <>
      <Loaded answer={answer}>
        {(volumes) => (
          <DataTable<Volume>
            label={storage}
            rows={volumes}
            rowKey={(volume) => volume.volid}
            filterBy={(volume) => [
              ...[volume.volid, volume.vmid, volume.notes],
              volume.orphaned ? t('content.orphaned') : undefined,
            ]}
            initialSort={content === 'backup' ? { key: 'ctime', descending: true } : { key: 'name' }}
            columns={columns}
            menu={{ nameOf: ({ volid }) => volumeName(volid), entries }}
            actions={actions}
            empty={
              <Empty of={kind ? 'files' : 'volumes'} within={storage} title={t('content.empty')}>
                {t(emptyTexts[content])}
              </Empty>
            }
          />
        )}
      </Loaded>
      <Suspense fallback={null}>
        {open?.dialog === 'upload' && kind ? (
          <UploadDialog
            node={node}
            storages={[storage]}
            content={kind satisfies Uploadable}
            onClose={() => setOpen(undefined)}
          />
        ) : null}
        {open?.dialog === 'download' && kind ? (
          <DownloadDialog node={node} storage={storage} content={kind} onClose={() => setOpen(undefined)} />
        ) : null}
        {open?.dialog === 'template' ? (
          <TemplateDialog node={node} storages={[storage]} onClose={() => setOpen(undefined)} />
        ) : null}
        {open?.dialog === 'copy' && kind ? (
          <CopyVolumeDialog
            node={node}
            storage={storage}
            content={kind}
            volume={open.volume}
            onClose={() => setOpen(undefined)}
          />
        ) : null}
        {open?.dialog === 'restore' ? (
          <RestoreVolumeDialog node={node} volume={open.volume} onClose={() => setOpen(undefined)} />
        ) : null}
        {open?.dialog === 'files' ? (
          <FilesDialog node={node} volume={open.volume} onClose={() => setOpen(undefined)} />
        ) : null}
        {open?.dialog === 'test' ? (
          <BootTestDialog node={node} volume={open.volume} onClose={() => setOpen(undefined)} />
        ) : null}
        {open?.dialog === 'result' ? (
          <TestResultDialog volume={open.volume} onClose={() => setOpen(undefined)} />
        ) : null}
        {open?.dialog === 'notes' ? (
          <VolumeNotesDialog
            node={node}
            storage={storage}
            volume={open.volume}
            onClose={() => setOpen(undefined)}
          />
        ) : null}
        {open?.dialog === 'remove' ? (
          <RemoveVolumeDialog
            node={node}
            storage={storage}
            volume={open.volume}
            onClose={() => setOpen(undefined)}
          />
        ) : null}
      </Suspense>
    </>
  );
}

/** Shows the VMID of a volume's owner, as a link if the guest still exists. */
function Owner({ vmid }: { vmid: number }) {
  const { guest } = useGuest(vmid);
  return guest ? <Link to={pathOf(guest)}>{guestDisplayName(guest)}</Link> : vmid;
}
