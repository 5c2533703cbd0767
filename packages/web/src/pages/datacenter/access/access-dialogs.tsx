import {
  accessPassword,
  groupCreate,
  groupList,
  userCreate,
  userList,
} from '@ryokan/api/methods/access/access.ts';
import { accessRealms } from '@ryokan/api/methods/access/access-realms.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { changeOwnPassword, useSession } from '../../../api/session.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf, schemaProblem } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { isValidNewPassword, noPassword, PasswordFields } from '../../../forms/password-fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { useComment } from '../../../util/use-comment.ts';

export function AddUserDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const commentText = useComment();
  const [{ name, chosenRealm }, bind] = useFields({ name: '', chosenRealm: 'pve' });
  const realms = useCall(accessRealms, {}).data ?? [];
  // A typed realm, as in `ann@pve`, overrides the dropdown. With a dot, the name may be an email address instead.
  const suffix = /.@([^@.]+)$/.exec(name.trim())?.[1];
  const typedRealm = realms.find((entry) => entry.realm === suffix)?.realm;
  const realm = typedRealm ?? chosenRealm;
  const userid = typedRealm ? name.trim() : `${name.trim()}@${realm}`;
  const [password, setPassword] = useShownState(realm === 'pve', noPassword);
  const form = useEditForm(userCreate, undefined);
  const isPve = realm === 'pve';
  return (
    <FormDialog
      title={t('access.addUser')}
      submit={t('access.add')}
      rules={rulesOf(userCreate, 'userid')}
      ready={name.trim() !== '' && (!isPve || isValidNewPassword(password))}
      onClose={onClose}
      request={requestOf(userCreate, {
        ...form.values,
        userid,
        ...(isPve ? { password: password.password } : {}),
      })}
      refresh={[userList, groupList]}
    >
      <TextField
        {...bind('name', 'user-name')}
        name={['userid', 'access.userExists']}
        check={() => schemaProblem(userCreate.params.properties.userid, userid) && t('form.userName')}
        label={t('login.user')}
        required
      />
      <SelectField
        id="user-realm"
        label={t('login.realm')}
        help={isPve ? undefined : realm === 'pam' ? t('access.pamHelp') : t('access.realmHelp')}
        value={realm}
        disabled={typedRealm !== undefined}
        onChange={bind('chosenRealm').onChange}
        choices={realms.map((entry) => ({
          value: entry.realm,
          label: entry.comment ? `${entry.realm} (${commentText(entry.comment)})` : entry.realm,
        }))}
      />
      {isPve ? <PasswordFields value={password} onChange={setPassword} /> : null}
      <TextField
        id="user-groups"
        {...form.text('groups')}
        name={['groups', 'access.noGroup']}
        help={t('access.groupsHelp')}
        label={t('access.groups')}
      />
      <TextField id="user-comment" label={t('access.comment')} {...form.text('comment')} />
    </FormDialog>
  );
}

export function PasswordDialog({ userid, onClose }: { userid: string; onClose: () => void }) {
  const t = useT();
  const session = useSession();
  const [{ next, ownPassword }, bind] = useFields({ next: noPassword, ownPassword: '' });
  const needsOwnPassword = session?.username !== 'root@pam';
  const params = {
    userid,
    password: next.password,
    ...(needsOwnPassword ? { 'confirmation-password': ownPassword } : {}),
  };
  return (
    <FormDialog
      title={t('access.passwordOf', { user: userid })}
      ready={isValidNewPassword(next) && (!needsOwnPassword || ownPassword !== '')}
      onClose={onClose}
      request={requestOf(accessPassword, params)}
      onSubmit={userid === session?.username ? () => changeOwnPassword(params) : undefined}
    >
      {needsOwnPassword ? (
        <TextField
          {...bind('ownPassword', 'own-password')}
          name="confirmation-password"
          required
          type="password"
          label={t('access.ownPassword')}
        />
      ) : null}
      <PasswordFields {...bind('next')} />
    </FormDialog>
  );
}

export function AddGroupDialog({ onClose }: { onClose: () => void }) {
  const t = useT();
  const form = useEditForm(groupCreate, undefined);
  const { groupid = '' } = form.values;
  return (
    <FormDialog
      title={t('access.addGroup')}
      submit={t('access.add')}
      rules={rulesOf(groupCreate)}
      ready={groupid !== ''}
      onClose={onClose}
      request={requestOf(groupCreate, { ...form.values, groupid })}
      refresh={[groupList]}
    >
      <TextField id="group-id" label={t('access.group')} required {...form.text('groupid')} />
      <TextField id="group-comment" label={t('access.comment')} {...form.text('comment')} />
    </FormDialog>
  );
}
