import { Button } from '@patternfly/react-core';
import { imageBuild } from '@ryokan/api/methods/guests/image-build.ts';
import { useState } from 'react';
import { Link, useNavigate } from 'react-router';
import { useResources } from '../../api/hooks.ts';
import { useCan } from '../../api/privileges.ts';
import { requestOf } from '../../api/request.ts';
import { guestDisplayName, isGuest } from '../../api/rows.ts';
import type { Volume } from '../../api/volumes.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { Empty } from '../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../components/tables/row-menu.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';
import { useMayCreateGuest } from '../create/may-create.ts';
import { useNodeSelect } from '../create/node-select.tsx';
import { manageEntries } from '../guest/actions/guest-menu.ts';
import RemoveVolumeDialog from '../storage/remove-volume-dialog.tsx';
import { AddImage } from './add-image.tsx';
import { type ImageRow, kindLabels, storageOf, useImages } from './image-rows.ts';
import { RegistriesDialog } from './registries-dialog.tsx';

const wizards = {
  iso: ['create.vm', 'qemu', 'iso'],
  vztmpl: ['create.container', 'lxc', 'template'],
  import: ['import.open', 'import', 'volume'],
} as const;

/** Lists everything from which a guest can be created on a node. */
export default function ImagesPage() {
  const t = useT();
  const can = useCan();
  const format = useFormat();
  const navigate = useNavigate();
  const mayCreate = useMayCreateGuest();
  const guests = useResources().rows.filter(isGuest);
  const [node, nodeSelect] = useNodeSelect();
  const { options, stores, rows, problems } = useImages(node);
  const [open, setOpen] = useState<Volume | 'build' | 'registries'>();
  const onClose = () => setOpen(undefined);

  /** Returns the ways to create a guest from the image, the quickest first. */
  const linksOf = ({ offer, volume, kind }: ImageRow) => {
    const ways = [
      offer && (['launch.submit', 'launch', 'image', `${offer.type}/${offer.image}`] as const),
      volume && kind !== 'cloud' && kind !== 'template' && ([...wizards[kind], volume.volid] as const),
    ];
    return ways.flatMap((way) => {
      if (!way || !mayCreate) return [];
      const [label, page, param, value] = way;
      return { label: t(label), to: `/create/${page}?${new URLSearchParams({ node, [param]: value })}` };
    });
  };
  const entries = (row: ImageRow): MenuEntry[] => {
    const { volume } = row;
    const menu = linksOf(row).map(
      ({ label, to }): MenuEntry => ({ key: to, label, onClick: () => navigate(to) }),
    );
    const template = guests.find(({ vmid }) => vmid === row.vmid);
    if (row.key === 'qemu/debian-13' && can('/', 'Sys.Modify'))
      menu.push({ key: 'build', label: t('images.build'), onClick: () => setOpen('build') });
    if (volume && can(`/storage/${storageOf(volume)}`, 'Datastore.Allocate'))
      menu.push({ key: 'remove', label: t('action.remove'), danger: true, onClick: () => setOpen(volume) });
    return [...menu, ...(template ? manageEntries(template, { can, t, nodes: 1 }) : [])];
  };
  const placeOf = ({ volume, offer, vmid }: ImageRow) => {
    if (volume) return `${storageOf(volume)} · ${format.bytes(volume.size ?? 0)}`;
    if (offer && vmid) return guestDisplayName({ type: offer.type, vmid });
    return offer?.cached ? node : <span className="ry-subtle">{t('images.notCached')}</span>;
  };
  const columns: Column<ImageRow>[] = [
    { key: 'name', title: t('column.name'), sort: ({ name }) => name, render: ({ name }) => name },
    {
      key: 'kind',
      title: t('images.kind'),
      width: 'min(13rem, 32vw)',
      sort: ({ kind }) => kind,
      render: ({ kind }) => t(kindLabels[kind]),
    },
    {
      key: 'place',
      title: t('images.place'),
      width: '13rem',
      wide: true,
      sort: ({ offer }) => Number(offer?.cached === 0),
      render: placeOf,
    },
    {
      key: 'create',
      title: t('images.newGuest'),
      width: '10rem',
      wide: true,
      render: (row) =>
        linksOf(row)
          .slice(0, 1)
          .map(({ label, to }) => (
            <Link key={to} to={to}>
              {label}
            </Link>
          )),
    },
  ];
  return (
    <>
      {options.error ? <ErrorNotice error={options.error} onRetry={options.refetch} /> : null}
      {problems.length > 0 || stores.some(({ isIncomplete }) => isIncomplete) ? (
        <Alert isInline variant="warning" title={t('images.incomplete')}>
          {[...new Set(problems)].map((problem) => (
            <p key={problem}>{problem}</p>
          ))}
        </Alert>
      ) : null}
      <DataTable<ImageRow>
        wraps
        label={t('nav.images')}
        rows={options.isPending ? [] : rows}
        rowKey={({ key }) => key}
        filterBy={({ key, name, kind }) => [key, name, t(kindLabels[kind])]}
        initialSort={{ key: 'place' }}
        columns={columns.filter(({ key }) => mayCreate || key !== 'create')}
        menu={{ nameOf: ({ name }) => name, entries }}
        actions={
          <>
            {stores.every(({ loaded }) => loaded) || options.error ? null : (
              <span className="ry-subtle">{t('page.loading')}</span>
            )}
            {nodeSelect}
            {can('/', 'Sys.Audit') ? (
              <Button variant="secondary" onClick={() => setOpen('registries')}>
                {t('registries.title')}
              </Button>
            ) : null}
            <AddImage node={node} stores={stores} />
          </>
        }
        empty={options.isPending ? <Loading /> : <Empty of="storages" title={t('content.empty')} />}
      />
      {open === 'registries' ? (
        <RegistriesDialog onClose={onClose} />
      ) : open === 'build' ? (
        <ConfirmDialog
          danger={false}
          title={t('images.build')}
          confirm={t('templates.sourceBuild')}
          onClose={onClose}
          request={requestOf(imageBuild, { node, image: 'debian-13' })}
        >
          <p>{t('images.buildAbout', { node })}</p>
        </ConfirmDialog>
      ) : open ? (
        <RemoveVolumeDialog node={node} storage={storageOf(open)} volume={open} onClose={onClose} />
      ) : null}
    </>
  );
}
