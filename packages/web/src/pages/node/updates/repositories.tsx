import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  nodeAptRepositories,
  nodeAptRepositoryAdd,
  nodeAptRepositoryChange,
} from '@ryokan/api/methods/node/repositories.ts';
import { useState } from 'react';
import { useCan } from '../../../api/privileges.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import type { NodeTabProps } from '../node-page.tsx';
import './updates.css';

type Listing = ResultOf<typeof nodeAptRepositories>;
type Row = ReturnType<typeof rowsOf>[number];

const rowsOf = ({ files }: Listing) =>
  files.flatMap(({ path, repositories }) =>
    repositories.map((repository, index) => ({ ...repository, path, index })),
  );

const addableOf = (listing: Listing) => listing['standard-repos'].filter(({ status }) => !status);

const columnsOf = (t: Translate): Column<Row>[] => [
  {
    key: 'state',
    title: t('updates.state'),
    width: '7rem',
    render: (row) => (
      <Badge tone={row.Enabled ? 'good' : 'quiet'}>
        {t(row.Enabled ? 'access.enabled' : 'word.disabled')}
      </Badge>
    ),
  },
  { key: 'uri', title: t('updates.repository'), render: (row) => [...row.Types, ...row.URIs].join(' ') },
  {
    key: 'suites',
    title: t('updates.suites'),
    width: 'min(12rem, 25vw)',
    render: (row) => row.Suites.join(' '),
  },
  {
    key: 'components',
    title: t('updates.components'),
    width: '12rem',
    wide: true,
    render: (row) => row.Components?.join(' '),
  },
  {
    key: 'file',
    title: t('updates.file'),
    width: '12rem',
    wide: true,
    render: ({ path }) => <span title={path}>{path.split('/').at(-1)}</span>,
  },
];

/** Tab for the apt repositories of a node. */
export default function Repositories({ node }: NodeTabProps) {
  const t = useT();
  const mayModify = useCan()(`/nodes/${node}`, 'Sys.Modify');
  const [isAdding, setIsAdding] = useState(false);
  const toggle = async ({ path, index, Enabled }: Row, digest: string) => {
    const change = { node, path, index, enabled: !Enabled, digest };
    await run(t('updates.changeFailed'), () => api.call(nodeAptRepositoryChange, change));
    await invalidate(nodeAptRepositories);
  };
  const menuOf = ({ digest }: Listing) => ({
    nameOf: (row: Row) => row.Suites.join(' '),
    entries: (row: Row) => [
      {
        key: 'toggle',
        label: t(row.Enabled ? 'updates.disable' : 'updates.enable'),
        onClick: () => void toggle(row, digest),
      },
    ],
  });
  return (
    <Loaded answer={useCall(nodeAptRepositories, { node })}>
      {(listing) => (
        <div className="ry-updates">
          <Notices listing={listing} />
          <div className="ry-updates-table">
            <DataTable<Row>
              label={t('tab.repositories')}
              rows={rowsOf(listing)}
              rowKey={({ path, index }) => `${path}/${index}`}
              filterBy={(row) => [row.path, ...row.URIs, ...row.Suites]}
              columns={columnsOf(t)}
              {...(mayModify ? { menu: menuOf(listing) } : {})}
              empty={<Empty title={t('updates.noRepositories')}>{t('updates.noRepositoriesBody')}</Empty>}
              actions={
                mayModify && addableOf(listing).length > 0 ? (
                  <Button size="sm" icon={<PlusIcon />} onClick={() => setIsAdding(true)}>
                    {t('updates.addRepository')}
                  </Button>
                ) : null
              }
            />
          </div>
          {isAdding ? <AddDialog node={node} listing={listing} onClose={() => setIsAdding(false)} /> : null}
        </div>
      )}
    </Loaded>
  );
}

function Notices({ listing }: { listing: Listing }) {
  const t = useT();
  const hasWarning = (row: Row) =>
    listing.infos.some(
      ({ kind, path, index }) => kind === 'warning' && path === row.path && Number(index) === row.index,
    );
  const suites = rowsOf(listing).flatMap((row) => (row.Enabled && hasWarning(row) ? row.Suites : []));
  return (
    <div className="ry-updates-notices">
      {listing.errors.map(({ path, error }) => (
        <Alert key={path} isInline variant="danger" title={t('updates.badFile', { path })}>
          {error}
        </Alert>
      ))}
      {addableOf(listing).some(({ handle }) => handle === 'debian-security') ? (
        <Alert isInline variant="warning" title={t('updates.noSecurity')} />
      ) : null}
      {suites.length > 0 ? (
        <Alert isInline variant="warning" title={t('updates.badSuite')}>
          {suites.join(', ')}
        </Alert>
      ) : null}
    </div>
  );
}

function AddDialog({ node, listing, onClose }: { node: string; listing: Listing; onClose: () => void }) {
  const t = useT();
  const choices = addableOf(listing).map(({ handle, name }) => ({ value: handle, label: name }));
  const [{ handle }, bind] = useFields({ handle: choices[0]?.value ?? '' });
  return (
    <ConfirmDialog
      title={t('updates.addRepository')}
      confirm={t('updates.addRepository')}
      danger={false}
      onClose={onClose}
      request={requestOf(nodeAptRepositoryAdd, { node, handle, digest: listing.digest })}
      refresh={[nodeAptRepositories]}
    >
      <SelectField
        {...bind('handle')}
        label={t('updates.repository')}
        help={t('updates.addHelp')}
        choices={choices}
      />
    </ConfirmDialog>
  );
}
