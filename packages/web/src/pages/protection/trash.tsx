/** The trash, together with the volumes that were set aside, which never expire. */
import { Button } from '@patternfly/react-core';
import { setAsideList } from '@ryokan/api/methods/storage/set-aside.ts';
import { trashList } from '@ryokan/api/methods/storage/trash.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useQueries } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { useResources } from '../../api/hooks.ts';
import { onTaskEnd } from '../../api/live.ts';
import { useCan } from '../../api/privileges.ts';
import { callKey, invalidate, useCall } from '../../api/query.ts';
import { guestDisplayName } from '../../api/rows.ts';
import { api } from '../../api/session.ts';
import { volumeName } from '../../api/volumes.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import { Time } from '../../components/time.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import RemoveVolumeDialog from '../storage/remove-volume-dialog.tsx';
import {
  DeleteDialog,
  type KeptVolume,
  RecoverDialog,
  RestoreDialog,
  type TrashEntry,
} from './trash-dialogs.tsx';

interface Place {
  readonly node: string;
  readonly storage: string;
}

interface Row {
  readonly key: string;
  readonly name: string;
  readonly guest: string;
  /** Why a volume was set aside. */
  readonly reason?: string;
  readonly node: string;
  readonly size: number;
  readonly time: number | undefined;
  readonly entry?: TrashEntry;
  readonly kept?: Place & { readonly volume: KeptVolume };
}

/** The guest may no longer exist, so its name comes from the record. */
function formerOwner(vmid: number | undefined, type: string | undefined, name: string | undefined): string {
  if (vmid === undefined) return '';
  if (type === 'qemu' || type === 'lxc') return guestDisplayName({ type, vmid, name });
  return name ? `${vmid} (${name})` : String(vmid);
}

const entryRow = (entry: TrashEntry): Row => ({
  key: entry.id,
  name: localized(textIn(entry, 'text') ?? ''),
  guest: formerOwner(entry.vmid, entry.type, entry.name),
  node: entry.node,
  size: entry.size,
  time: entry.time,
  entry,
});

const keptRow = ({ node, storage }: Place, volume: KeptVolume): Row => ({
  key: `${node}/${volume.volid}`,
  name: volumeName(volume.volid),
  guest: formerOwner(volume.vmid, volume['guest-type'], volume['guest-name']),
  reason: localized(textIn(volume, 'reason') ?? ''),
  node,
  size: volume.size,
  time: volume.time,
  kept: { node, storage, volume },
});

/** Returns the storages that can have set-aside volumes, each shared one on a single node. */
function useDiskStorages(): (Place & { readonly isShared: boolean })[] {
  const can = useCan();
  return useResources()
    .rows.flatMap(({ type, node, storage = '', content = '', status, shared }) =>
      type === 'storage' && node && status === 'available' && /\b(?:images|rootdir)\b/.test(content)
        ? [{ node, storage, isShared: Boolean(shared) }]
        : [],
    )
    .filter(({ storage }) => can(`/storage/${storage}`, 'Datastore.Allocate'))
    .filter(
      ({ storage, isShared }, index, all) =>
        !isShared || all.findIndex((other) => other.storage === storage) === index,
    );
}

/** The other volumes belong to an entry, which has its own row. */
const isOutsideTrash = ({ trash }: KeptVolume): boolean => trash === undefined;

const refresh = () => void invalidate(trashList, setAsideList);

/** With `place`, lists only what is on that storage. */
export default function Trash({ place }: { readonly place?: Place }) {
  const t = useT();
  const format = useFormat();
  const [restored, setRestored] = useState<Row>();
  const [deleted, setDeleted] = useState<readonly Row[]>();
  const trash = useCall(trashList, {});
  const storages = useDiskStorages();
  const places = place ? [place] : storages.map(({ node, storage }) => ({ node, storage }));
  const kept = useQueries({
    queries: places.map((params) => ({
      queryKey: callKey(setAsideList, params),
      queryFn: ({ signal }: { signal: AbortSignal }) => api.call(setAsideList, params, { signal }),
    })),
  });
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    // Emptying the trash ends many tasks in a row.
    return onTaskEnd(() => {
      clearTimeout(timer);
      timer = setTimeout(refresh, 300);
    });
  }, []);
  const isShared = storages.some(({ storage, isShared }) => isShared && storage === place?.storage);
  const isHere = ({ node, volumes }: TrashEntry) =>
    !place ||
    ((isShared || node === place.node) && volumes.some((volid) => volid.startsWith(`${place.storage}:`)));
  const entryRows = (trash.data ?? []).filter(isHere).map(entryRow);
  const keptRows = places.flatMap((at, index) =>
    (kept[index]?.data ?? []).filter(isOutsideTrash).map((volume) => keptRow(at, volume)),
  );
  const failure = kept.find(({ error }) => error)?.error;
  const columns: Column<Row>[] = [
    {
      key: 'name',
      title: t('trash.content'),
      sort: ({ name }) => name,
      render: ({ name, reason, kept: at }) => (
        <>
          <div className={at && 'ry-id'} title={at?.volume.volid}>
            {name}
          </div>
          {reason ? <div className="ry-subtle">{reason}</div> : null}
        </>
      ),
    },
    {
      key: 'guest',
      title: t('setAside.guest'),
      width: '11rem',
      wide: true,
      sort: ({ guest }) => guest,
      render: ({ guest }) => guest,
    },
    {
      key: 'node',
      title: t('column.node'),
      width: '7rem',
      wide: true,
      sort: ({ node }) => node,
      render: ({ node }) => node,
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
    {
      key: 'expires',
      title: t('trash.expires'),
      width: '13rem',
      wide: true,
      sort: ({ entry }) => entry?.expires,
      render: ({ entry }) => (entry?.expires ? format.dateTime(entry.expires) : t('trash.never')),
    },
  ];
  const [first] = deleted ?? [];
  return (
    <>
      {failure ? <ErrorNotice error={failure} onRetry={refresh} /> : null}
      <Loaded answer={trash}>
        {() => (
          <DataTable<Row>
            wraps
            label={t('trash.title')}
            rows={[...entryRows, ...keptRows]}
            rowKey={({ key }) => key}
            filterBy={({ name, guest, reason }) => [name, guest, reason]}
            initialSort={{ key: 'time', descending: true }}
            columns={columns}
            actions={
              entryRows.length > 0 && (
                <Button variant="secondary" onClick={() => setDeleted(entryRows)}>
                  {t('trash.emptyIt')}
                </Button>
              )
            }
            menu={{
              nameOf: ({ name }) => name,
              entries: (row) => [
                ...(row.kept?.volume.format === 'leftover'
                  ? []
                  : [
                      {
                        key: 'restore',
                        label: t(row.entry ? 'trash.restore' : 'setAside.recover'),
                        onClick: () => setRestored(row),
                      },
                    ]),
                { key: 'delete', label: t('trash.delete'), danger: true, onClick: () => setDeleted([row]) },
              ],
            }}
            empty={<Empty title={t('trash.empty')}>{t('trash.emptyBody')}</Empty>}
          />
        )}
      </Loaded>
      {restored?.entry ? (
        <RestoreDialog entry={restored.entry} onClose={() => setRestored(undefined)} />
      ) : null}
      {restored?.kept ? <RecoverDialog {...restored.kept} onClose={() => setRestored(undefined)} /> : null}
      {first?.entry ? (
        <DeleteDialog
          entries={(deleted ?? []).flatMap(({ entry }) => entry ?? [])}
          onClose={() => setDeleted(undefined)}
        />
      ) : null}
      {first?.kept ? (
        <RemoveVolumeDialog
          {...first.kept}
          volume={{ volid: first.kept.volume.volid }}
          onClose={() => setDeleted(undefined)}
        />
      ) : null}
    </>
  );
}
