import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import { tokenDelete, tokenUpdate, userDelete, userList } from '@ryokan/api/methods/access/access.ts';
import { useState } from 'react';
import { useCanAnywhere } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { useSession } from '../../../api/session.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { Time } from '../../../components/time.tsx';
import { useT } from '../../../i18n/index.ts';
import { useComment } from '../../../util/use-comment.ts';
import { useOpenRequest } from '../../../util/use-open-request.ts';
import { useGroupLabel } from '../../permissions/group-label.ts';
import { AddTokenDialog, SecretDialog } from '../../permissions/token-dialogs.tsx';
import { type Removal, RemovalDialog } from '../removal.tsx';
import { AddUserDialog, PasswordDialog } from './access-dialogs.tsx';
import { EditUserDialog, UserFactorsDialog } from './edit-dialogs.tsx';
import { LoginState, loginStateOf } from './login-state.tsx';

type User = ResultOf<typeof userList>[number];
type Token = NonNullable<User['tokens']>[number] & { readonly userid: string; readonly owner: User };

export function UserTable() {
  const t = useT();
  const groupLabel = useGroupLabel();
  const commentText = useComment();
  const session = useSession();
  const answer = useCall(userList, { full: true });
  const [removal, setRemoval] = useState<Removal>();
  const [open, setOpen] = useState<OpenUser>();
  const mayManage = useCanAnywhere('User.Modify');
  useOpenRequest(mayManage ? ['add'] : [], () => setOpen('add'));
  const entries = (user: User): MenuEntry[] => {
    const { userid } = user;
    // Their own password and second factors are under My account.
    if (!mayManage) return [];
    const isProtected = userid === 'root@pam' || userid === session?.username;
    const request = requestOf(userDelete, { userid });
    const removal = { name: userid, body: t('access.removeUserBody'), request };
    return [
      { key: 'edit', label: t('action.edit'), onClick: () => setOpen({ what: 'edit', user }) },
      ...(user['realm-type'] === 'pve'
        ? [
            {
              key: 'password',
              label: t('login.password'),
              onClick: () => setOpen({ what: 'password', user }),
            },
          ]
        : []),
      { key: 'tfa', label: t('access.factorsEntry'), onClick: () => setOpen({ what: 'factors', user }) },
      ...(isProtected
        ? []
        : [{ key: 'remove', label: t('action.remove'), danger: true, onClick: () => setRemoval(removal) }]),
    ];
  };
  const columns: Column<User>[] = [
    {
      key: 'userid',
      title: t('column.user'),
      sort: (user) => user.userid,
      render: (user) => <span className="ry-id">{user.userid}</span>,
    },
    {
      key: 'enable',
      title: t('column.status'),
      width: '8rem',
      sort: (user) => loginStateOf(user),
      render: (user) => <LoginState account={user} />,
    },
    {
      key: 'name',
      title: t('column.name'),
      wide: true,
      sort: (user) => user.lastname,
      render: (user) => [user.lastname, user.firstname].filter(Boolean).join(' ') || '–',
    },
    {
      key: 'groups',
      title: t('access.groups'),
      wide: true,
      render: (user) => user.groups?.replace(/[^,]+/g, groupLabel) || '–',
    },
    {
      key: 'expire',
      title: t('access.expires'),
      width: '9rem',
      wide: true,
      sort: (user) => user.expire,
      render: (user) => (user.expire ? <Time at={user.expire} /> : t('access.never')),
    },
    { key: 'comment', title: t('access.comment'), wide: true, render: (user) => commentText(user.comment) },
  ];
  return (
    <>
      <Loaded answer={answer}>
        {(users) => (
          <DataTable<User>
            label={t('tab.users')}
            rows={users}
            rowKey={(user) => user.userid}
            filterBy={(user) => [
              user.userid,
              user.firstname,
              user.lastname,
              user.email,
              user.groups?.replace(/[^,]+/g, groupLabel),
              user.comment,
            ]}
            initialSort={{ key: 'userid' }}
            columns={columns}
            menu={{ nameOf: (user) => user.userid, entries }}
            empty={<Empty title={t('access.noUsers')} />}
            actions={
              mayManage ? (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setOpen('add')}>
                  {t('access.addUser')}
                </Button>
              ) : null
            }
          />
        )}
      </Loaded>
      <RemovalDialog removal={removal} onClose={() => setRemoval(undefined)} />
      {open ? <UserDialog open={open} onClose={() => setOpen(undefined)} /> : null}
    </>
  );
}

/** The open dialog and the user it applies to. */
type OpenUser = 'add' | { readonly what: 'edit' | 'password' | 'factors'; readonly user: User };

function UserDialog({ open, onClose }: { open: OpenUser; onClose: () => void }) {
  if (open === 'add') return <AddUserDialog onClose={onClose} />;
  const { what, user } = open;
  if (what === 'edit') return <EditUserDialog user={user} onClose={onClose} />;
  if (what === 'password') return <PasswordDialog userid={user.userid} onClose={onClose} />;
  return <UserFactorsDialog userid={user.userid} onClose={onClose} />;
}

export function TokenTable() {
  const t = useT();
  const answer = useCall(userList, { full: true });
  const [removal, setRemoval] = useState<Removal>();
  const [adding, setAdding] = useState(false);
  const [renewing, setRenewing] = useState<Token>();
  const [newSecret, setNewSecret] = useState<{ readonly id: string; readonly secret: string }>();
  const mayManage = useCanAnywhere('User.Modify');
  const self = useSession()?.username;
  const mayChange = ({ userid }: { userid: string }) => mayManage || userid === self;
  const tokensOf = (users: readonly User[]): Token[] =>
    users.flatMap((user) =>
      (user.tokens ?? []).map((token) => ({ ...token, userid: user.userid, owner: user })),
    );
  const nameOf = (token: Token) => `${token.userid}!${token.tokenid}`;
  const remove = (token: Token) =>
    setRemoval({
      name: nameOf(token),
      body: t('access.removeTokenBody'),
      request: requestOf(tokenDelete, { userid: token.userid, tokenid: token.tokenid }),
    });
  return (
    <>
      <Loaded answer={answer}>
        {(users) => (
          <DataTable<Token>
            label={t('access.tokens')}
            rows={tokensOf(users)}
            rowKey={nameOf}
            filterBy={(token) => [nameOf(token), token.comment]}
            initialSort={{ key: 'id' }}
            columns={[
              {
                key: 'id',
                title: t('word.token'),
                sort: nameOf,
                render: (token) => <span className="ry-id">{nameOf(token)}</span>,
              },
              {
                key: 'state',
                title: t('column.status'),
                width: '11rem',
                sort: (token) => loginStateOf(token, token.owner),
                render: (token) => <LoginState account={token} owner={token.owner} />,
              },
              {
                key: 'privsep',
                title: t('access.privsep'),
                wide: true,
                render: (token) => (token.privsep === 0 ? t('access.fullRights') : t('access.ownRights')),
              },
              {
                key: 'expire',
                title: t('access.expires'),
                width: '9rem',
                wide: true,
                sort: (token) => token.expire,
                render: (token) => (token.expire ? <Time at={token.expire} /> : t('access.never')),
              },
              {
                key: 'comment',
                title: t('access.comment'),
                wide: true,
                render: (token) => token.comment ?? '',
              },
            ]}
            menu={{
              nameOf,
              entries: (token) =>
                mayChange(token)
                  ? [
                      { key: 'secret', label: t('rights.newSecret'), onClick: () => setRenewing(token) },
                      {
                        key: 'remove',
                        label: t('action.remove'),
                        danger: true,
                        onClick: () => remove(token),
                      },
                    ]
                  : [],
            }}
            empty={
              <Empty of="tokens" title={t('access.noTokens')}>
                {t('access.noTokensBody')}
              </Empty>
            }
            actions={
              <Button size="sm" icon={<PlusIcon />} onClick={() => setAdding(true)}>
                {t('access.addToken')}
              </Button>
            }
          />
        )}
      </Loaded>
      <RemovalDialog removal={removal} onClose={() => setRemoval(undefined)} />
      {renewing ? (
        <ConfirmDialog
          title={t('rights.newSecretTitle', { name: nameOf(renewing) })}
          confirm={t('rights.newSecret')}
          onClose={() => setRenewing(undefined)}
          request={requestOf(tokenUpdate, {
            userid: renewing.userid,
            tokenid: renewing.tokenid,
            regenerate: true,
          })}
          run={async (send) => {
            const answer = await send();
            setNewSecret({ id: `${renewing.userid}!${renewing.tokenid}`, secret: answer.value ?? '' });
          }}
        >
          <p>{t('rights.newSecretBody')}</p>
        </ConfirmDialog>
      ) : null}
      {newSecret ? <SecretDialog {...newSecret} onClose={() => setNewSecret(undefined)} /> : null}
      {adding ? (
        <AddTokenDialog
          users={(answer.data ?? []).filter(mayChange).map((user) => user.userid)}
          onClose={() => setAdding(false)}
        />
      ) : null}
    </>
  );
}
