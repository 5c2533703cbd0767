import { Button } from '@patternfly/react-core';
import PlusIcon from '@patternfly/react-icons/dist/esm/icons/plus-icon';
import type { ResultOf } from '@ryokan/api/method.ts';
import { aclList, aclUpdate, roleDelete, roleList } from '@ryokan/api/methods/access/access.ts';
import { useState } from 'react';
import { useCan, useMayGrant } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { AddPermissionDialog } from '../../permissions/add-permission.tsx';
import { useGroupLabel } from '../../permissions/group-label.ts';
import { roleText } from '../../permissions/names.ts';
import { RoleDetails } from '../../permissions/role-details.tsx';
import { RoleDialog } from '../../permissions/role-dialog.tsx';

type Rule = ResultOf<typeof aclList>[number];
type Role = ResultOf<typeof roleList>[number];

export function RuleTable() {
  const t = useT();
  const groupLabel = useGroupLabel();
  const answer = useCall(aclList, {});
  const [adding, setAdding] = useState(false);
  const [removing, setRemoving] = useState<Rule>();
  const mayGrant = useMayGrant();
  const kinds = { user: t('column.user'), group: t('access.group'), token: t('word.token') } as const;
  const text = (rule: Rule) => `${rule.path} · ${groupLabel(rule.ugid)} · ${rule.roleid}`;
  return (
    <>
      <Loaded answer={answer}>
        {(rules) => (
          <DataTable<Rule>
            label={t('tab.permissions')}
            rows={rules}
            rowKey={(rule) => `${rule.path} ${rule.type} ${rule.ugid} ${rule.roleid}`}
            filterBy={(rule) => [rule.path, groupLabel(rule.ugid), rule.roleid]}
            initialSort={{ key: 'path' }}
            columns={[
              {
                key: 'path',
                title: t('word.path'),
                sort: (rule) => rule.path,
                render: (rule) => <span className="ry-id">{rule.path}</span>,
              },
              {
                key: 'type',
                title: t('access.subject'),
                width: '9rem',
                wide: true,
                sort: (rule) => rule.type,
                render: (rule) => kinds[rule.type],
              },
              {
                key: 'ugid',
                title: t('column.name'),
                sort: (rule) => rule.ugid,
                render: (rule) => <span className="ry-id">{groupLabel(rule.ugid)}</span>,
              },
              {
                key: 'roleid',
                title: t('access.role'),
                sort: (rule) => rule.roleid,
                render: (rule) => rule.roleid,
              },
              {
                key: 'propagate',
                title: t('access.propagateColumn'),
                width: '10rem',
                wide: true,
                render: (rule) => (rule.propagate ? t('word.yes') : t('word.no')),
              },
            ]}
            menu={{
              nameOf: text,
              entries: (rule) =>
                mayGrant
                  ? [
                      {
                        key: 'remove',
                        label: t('action.remove'),
                        danger: true,
                        onClick: () => setRemoving(rule),
                      },
                    ]
                  : [],
            }}
            empty={
              <Empty of="permissions" title={t('access.noRules')}>
                {t('access.noRulesBody')}
              </Empty>
            }
            actions={
              mayGrant ? (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setAdding(true)}>
                  {t('access.addPermission')}
                </Button>
              ) : null
            }
          />
        )}
      </Loaded>
      {adding ? <AddPermissionDialog onClose={() => setAdding(false)} /> : null}
      {removing ? (
        <ConfirmDialog
          title={t('access.removeTitle', { name: text(removing) })}
          confirm={t('action.remove')}
          onClose={() => setRemoving(undefined)}
          request={requestOf(aclUpdate, {
            path: removing.path,
            roles: removing.roleid,
            delete: true,
            [`${removing.type}s`]: removing.ugid,
          })}
          refresh={[aclList]}
          preview
        />
      ) : null}
    </>
  );
}

export function RoleTable() {
  const t = useT();
  const [shown, setShown] = useState<Role>();
  const [edited, setEdited] = useState<Role | 'new'>();
  const [removing, setRemoving] = useState<Role>();
  const answer = useCall(roleList, {});
  const mayChange = useCan()('/access', 'Sys.Modify');
  return (
    <>
      <Loaded answer={answer}>
        {(roles) => (
          <DataTable<Role>
            label={t('access.roles')}
            rows={roles}
            rowKey={(role) => role.roleid}
            filterBy={(role) => [role.roleid, role.privs]}
            initialSort={{ key: 'roleid' }}
            columns={[
              {
                key: 'roleid',
                title: t('access.role'),
                width: 'min(16rem, 45vw)',
                sort: (role) => role.roleid,
                render: (role) => (
                  <Button
                    variant="link"
                    isInline
                    className="ry-id"
                    aria-label={t('rights.roleOf', { role: role.roleid })}
                    onClick={() => setShown(role)}
                  >
                    {role.roleid}
                  </Button>
                ),
              },
              { key: 'what', title: t('word.description'), render: (role) => roleText(t, role.roleid) },
              {
                key: 'special',
                title: t('access.builtin'),
                width: '8rem',
                wide: true,
                sort: (role) => role.special ?? 0,
                render: (role) => (role.special ? t('word.yes') : t('word.no')),
              },
              {
                key: 'privs',
                title: t('access.privileges'),
                wide: true,
                render: (role) => (
                  <span title={(role.privs ?? '').replaceAll(',', ', ')}>
                    {(role.privs ?? '').replaceAll(',', ', ')}
                  </span>
                ),
              },
            ]}
            menu={{
              nameOf: (role) => role.roleid,
              entries: (role) =>
                role.special || !mayChange
                  ? []
                  : [
                      { key: 'edit', label: t('action.edit'), onClick: () => setEdited(role) },
                      {
                        key: 'remove',
                        label: t('action.remove'),
                        danger: true,
                        onClick: () => setRemoving(role),
                      },
                    ],
            }}
            empty={<Empty title={t('access.noRoles')} />}
            actions={
              mayChange ? (
                <Button size="sm" icon={<PlusIcon />} onClick={() => setEdited('new')}>
                  {t('access.addRole')}
                </Button>
              ) : null
            }
          />
        )}
      </Loaded>
      {edited ? (
        <RoleDialog
          {...(edited === 'new' ? {} : { role: edited.roleid, privs: edited.privs ?? '' })}
          onClose={() => setEdited(undefined)}
        />
      ) : null}
      {removing ? <RemoveRoleDialog role={removing.roleid} onClose={() => setRemoving(undefined)} /> : null}
      {shown ? (
        <RoleDetails role={shown.roleid} privs={shown.privs ?? ''} onClose={() => setShown(undefined)} />
      ) : null}
    </>
  );
}

function RemoveRoleDialog({ role, onClose }: { role: string; onClose: () => void }) {
  const t = useT();
  return (
    <ConfirmDialog
      title={t('access.removeTitle', { name: role })}
      confirm={t('action.remove')}
      onClose={onClose}
      request={requestOf(roleDelete, { roleid: role })}
      refresh={[roleList, aclList]}
    />
  );
}
