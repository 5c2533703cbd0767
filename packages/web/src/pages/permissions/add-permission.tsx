import { aclList, aclUpdate, groupList, roleList, userList } from '@ryokan/api/methods/access/access.ts';
import { permissionWho, permissionWhy } from '@ryokan/api/methods/access/access-explain.ts';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { useFields } from '../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { useGroupLabel } from './group-label.ts';
import { roleText } from './names.ts';
import { PathField } from './path-field.tsx';
import { PrivilegeList } from './role-details.tsx';

type Subject = 'users' | 'groups' | 'tokens';

/** Dialog for granting a role to a user, group or token. The user picks the object unless `path` is given. */
export function AddPermissionDialog(props: { path?: string; onClose: () => void }) {
  const t = useT();
  const { data: roles } = useCall(roleList, {});
  const [{ path, subject, who, role, propagate }, bind, set] = useFields({
    path: props.path ?? '',
    subject: 'users' as Subject,
    who: '',
    role: 'PVEAuditor',
    propagate: true,
  });
  const names = (roles ?? []).map((entry) => entry.roleid).sort();
  const privs = roles?.find((entry) => entry.roleid === role)?.privs ?? '';
  return (
    <FormDialog
      title={t('access.addPermission')}
      submit={t('access.add')}
      rules={rulesOf(aclUpdate)}
      ready={path.startsWith('/') && who.trim() !== ''}
      onClose={props.onClose}
      request={requestOf(aclUpdate, { path: path.trim(), roles: role, propagate, [subject]: who.trim() })}
      refresh={[aclList, permissionWho, permissionWhy]}
    >
      {props.path === undefined ? (
        <PathField {...bind('path')} />
      ) : (
        <TextField {...bind('path', 'acl-path')} label={t('word.path')} mono disabled />
      )}
      <SelectField
        id="acl-subject"
        label={t('access.subject')}
        value={subject}
        onChange={(value) => set({ subject: value as Subject, who: '' })}
        choices={{ users: t('column.user'), groups: t('access.group'), tokens: t('word.token') }}
      />
      <WhoField subject={subject} {...bind('who')} />
      <SelectField
        {...bind('role', 'acl-role')}
        label={t('access.role')}
        help={roleText(t, role)}
        choices={names.length > 0 ? names : [role]}
      />
      <details>
        <summary>{t('rights.roleOf', { role })}</summary>
        <PrivilegeList privs={privs} />
      </details>
      <CheckField {...bind('propagate', 'acl-propagate')} label={t('access.propagate')} />
    </FormDialog>
  );
}

const examples: Readonly<Record<Subject, string>> = {
  users: 'hanako@pve',
  groups: 'admins',
  tokens: 'hanako@pve!ci',
};

/**
 * Dropdown of the users, groups or tokens that the current user can see. Falls back to a text field if there
 * are none.
 */
function WhoField(props: { subject: Subject; value: string; onChange: (value: string) => void }) {
  const t = useT();
  const groupLabel = useGroupLabel();
  const { subject, value, onChange } = props;
  const { data: users = [] } = useCall(userList, { full: true });
  const { data: groups = [] } = useCall(groupList, {});
  const names: Readonly<Record<Subject, readonly string[]>> = {
    users: users.map((user) => user.userid),
    groups: groups.map((group) => group.groupid),
    tokens: users.flatMap((user) => (user.tokens ?? []).map((token) => `${user.userid}!${token.tokenid}`)),
  };
  const label = { users: t('column.user'), groups: t('access.group'), tokens: t('word.token') }[subject];
  const known = [...names[subject]].sort();
  const field = { id: 'acl-who', label, required: true, value, onChange };
  const errors = [subject, 'access.userMissing', 'access.noGroup', 'access.tokenMissing'];
  if (known.length === 0) return <TextField {...field} name={errors} placeholder={examples[subject]} mono />;
  const choices = known.map((name) => ({ value: name, label: groupLabel(name) }));
  return <SelectField {...field} name={subject} empty="–" choices={choices} />;
}
