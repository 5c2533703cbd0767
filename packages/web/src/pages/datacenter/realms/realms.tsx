import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import { accessRealmDelete, accessRealms } from '@ryokan/api/methods/access/access-realms.ts';
import { useState } from 'react';
import { useCanAnywhere } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { Sections } from '../section.tsx';
import { AddRealmDialog, EditRealmDialog } from './realm-dialogs.tsx';
import './realms.css';
import { requestOf } from '../../../api/request.ts';
import { useComment } from '../../../util/use-comment.ts';
import { addableTypes, isDirectory, typeNames } from './realm-draft.ts';
import { SyncDialog } from './sync-dialog.tsx';
import { SyncJobs } from './sync-jobs.tsx';

type Realm = ResultOf<typeof accessRealms>[number];

/** The open dialog and the realm it applies to. */
interface Open {
  readonly what: 'add' | 'edit' | 'sync' | 'remove';
  readonly realm: string;
}

function typeName(type: string, t: Translate): string {
  if (type === 'pam') return t('realms.type.pam');
  if (type === 'pve') return t('realms.type.pve');
  const known = addableTypes.find((candidate) => candidate === type);
  return known ? typeNames[known] : type;
}

/** Page for authentication realms and their scheduled directory sync jobs. */
export default function Realms() {
  const t = useT();
  if (!hasAreaPrivilege('dc', 'Sys.Audit')) return <RealmTable />;
  return (
    <Sections
      label={t('tab.realms')}
      sections={[
        { key: 'realms', title: t('tab.realms'), content: <RealmTable /> },
        { key: 'jobs', title: t('realms.jobs'), content: <SyncJobs /> },
      ]}
    />
  );
}

/** Table of all realms: built-in realms, directories and OpenID providers. */
function RealmTable() {
  const t = useT();
  const commentText = useComment();
  const answer = useCall(accessRealms, {});
  const [open, setOpen] = useState<Open>();
  const mayChange = useCanAnywhere('Realm.Allocate');
  const maySync = useCanAnywhere('Realm.AllocateUser');
  const entries = ({ realm, type }: Realm): MenuEntry[] => [
    ...(isDirectory(type) && maySync
      ? [{ key: 'sync', label: t('realms.syncEntry'), onClick: () => setOpen({ what: 'sync', realm }) }]
      : []),
    ...(mayChange
      ? [{ key: 'edit', label: t('action.edit'), onClick: () => setOpen({ what: 'edit', realm }) }]
      : []),
    ...(type === 'pam' || type === 'pve' || !mayChange
      ? []
      : [
          {
            key: 'remove',
            label: t('action.remove'),
            danger: true,
            onClick: () => setOpen({ what: 'remove', realm }),
          },
        ]),
  ];
  const columns: Column<Realm>[] = [
    { key: 'realm', title: t('login.realm'), render: ({ realm }) => <span className="ry-id">{realm}</span> },
    {
      key: 'type',
      title: t('word.type'),
      render: ({ type }) => typeName(type, t),
    },
    { key: 'comment', title: t('access.comment'), wide: true, render: ({ comment }) => commentText(comment) },
    {
      key: 'default',
      title: t('realms.preselected'),
      width: '9rem',
      wide: true,
      render: (realm) => (realm.default ? t('word.yes') : ''),
    },
  ];
  return (
    <Loaded answer={answer}>
      {(realms) => (
        <>
          <DataTable<Realm>
            label={t('tab.realms')}
            rows={realms}
            rowKey={({ realm }) => realm}
            columns={columns}
            menu={{ nameOf: ({ realm }) => realm, entries }}
            empty={<Empty title={t('realms.none')} />}
            actions={
              mayChange ? (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setOpen({ what: 'add', realm: '' })}>
                  {t('realms.add')}
                </Button>
              ) : null
            }
          />
          {open ? <OpenDialog open={open} onClose={() => setOpen(undefined)} /> : null}
        </>
      )}
    </Loaded>
  );
}

function OpenDialog({ open: { what, realm }, onClose }: { open: Open; onClose: () => void }) {
  const t = useT();
  if (what === 'add') return <AddRealmDialog onClose={onClose} />;
  if (what === 'edit') return <EditRealmDialog realm={realm} onClose={onClose} />;
  if (what === 'sync') return <SyncDialog realm={realm} onClose={onClose} />;
  return (
    <ConfirmDialog
      title={t('access.removeTitle', { name: realm })}
      confirm={t('action.remove')}
      onClose={onClose}
      request={requestOf(accessRealmDelete, { realm })}
      refresh={[accessRealms]}
    >
      <p>{t('realms.removeBody', { realm })}</p>
    </ConfirmDialog>
  );
}
