/** Dialogs for editing users and groups and for managing another user's second factors. */

import type { ResultOf } from '@ryokan/api/method.ts';
import { groupList, groupUpdate, userList, userUpdate } from '@ryokan/api/methods/access/access.ts';
import { tfaDelete, tfaUser } from '@ryokan/api/methods/access/access-tfa.ts';
import { parseLocalTime } from '@ryokan/api/methods/node/local-time.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { type PlainKey, useT } from '../../../i18n/index.ts';

type User = ResultOf<typeof userList>[number];
type Group = ResultOf<typeof groupList>[number];

/**
 * Formats seconds since the epoch as a date such as `2027-03-31` in the browser's time zone. Returns '' if
 * there is no expiry.
 */
function dayOf(seconds: number | undefined): string {
  if (!seconds) return '';
  const date = new Date(seconds * 1000);
  const pad2 = (value: number) => String(value).padStart(2, '0');
  return `${date.getFullYear()}-${pad2(date.getMonth() + 1)}-${pad2(date.getDate())}`;
}

/**
 * Returns the last second of the given day. Returns 0 (no expiry) for empty input and undefined for an
 * invalid date.
 */
function endOf(day: string): number | undefined {
  return day.trim() === '' ? 0 : parseLocalTime(`${day.trim()} 23:59:59`);
}

export function EditUserDialog({ user, onClose }: { user: User; onClose: () => void }) {
  const t = useT();
  const form = useEditForm(userUpdate, user, { enable: true });
  const [{ day }, bind] = useFields({ day: dayOf(user.expire) });
  const expire = endOf(day);
  const isRoot = user.userid === 'root@pam';
  const field = (
    key: 'firstname' | 'lastname' | 'email' | 'groups' | 'comment',
    label: string,
    help?: string,
  ) => (
    <TextField
      id={`user-${key}`}
      {...form.text(key)}
      name={key === 'groups' ? [key, 'access.noGroup'] : key}
      label={label}
      help={help}
    />
  );
  const isExpiryUnchanged = day === dayOf(user.expire);
  return (
    <FormDialog
      title={t('access.editUser', { user: user.userid })}
      rules={rulesOf(userUpdate, 'expire')}
      ready={expire !== undefined}
      onClose={onClose}
      request={requestOf(userUpdate, {
        ...form.changes,
        userid: user.userid,
        ...(isExpiryUnchanged || expire === undefined ? {} : { expire }),
      })}
      refresh={[userList, groupList]}
    >
      {isRoot ? null : <CheckField id="user-enable" label={t('access.mayLogIn')} {...form.flag('enable')} />}
      {field('lastname', t('access.lastname'))}
      {field('firstname', t('access.firstname'))}
      {field('email', t('access.email'))}
      {field('groups', t('access.groups'), t('access.groupsHelp'))}
      <TextField
        {...bind('day', 'user-expire')}
        label={t('access.expires')}
        help={t('access.expireHelp')}
        problem={expire === undefined ? t('access.noSuchDay') : undefined}
        warning={expire && expire * 1000 < Date.now() ? t('rights.cannotLogIn') : undefined}
      />
      {field('comment', t('access.comment'))}
    </FormDialog>
  );
}

export function EditGroupDialog({ group, onClose }: { group: Group; onClose: () => void }) {
  const t = useT();
  const [{ comment }, bind] = useFields({ comment: group.comment ?? '' });
  return (
    <FormDialog
      title={t('access.editGroup', { group: group.groupid })}
      onClose={onClose}
      request={requestOf(groupUpdate, { groupid: group.groupid, comment })}
      refresh={[groupList]}
    >
      <TextField {...bind('comment', 'group-comment')} label={t('access.comment')} />
    </FormDialog>
  );
}

const kindKeys: ReadonlyMap<string, PlainKey> = new Map([
  ['totp', 'access.kind.totp'],
  ['webauthn', 'access.kind.webauthn'],
  ['recovery', 'word.recoveryKey'],
]);

/** Lets an administrator remove a second factor of a user who has lost the device. */
export function UserFactorsDialog({ userid, onClose }: { userid: string; onClose: () => void }) {
  const t = useT();
  const query = useCall(tfaUser, { userid });
  const [{ chosen, password }, bind] = useFields({ chosen: '', password: '' });
  const factors = query.data ?? [];
  const id = chosen || (factors[0]?.id ?? '');
  const kind = (type: string) => {
    const key = kindKeys.get(type);
    return key === undefined ? type : t(key);
  };
  const title = t('access.factorsOf', { user: userid });
  if (query.data?.length === 0)
    return (
      <Dialog title={title} onClose={onClose}>
        <p>{t('access.noFactors')}</p>
      </Dialog>
    );
  return (
    <FormDialog
      title={title}
      submit={t('action.remove')}
      ready={id !== '' && password !== ''}
      onClose={onClose}
      request={requestOf(tfaDelete, { userid, id, password })}
      refresh={[tfaUser]}
    >
      <Loaded answer={query}>
        {(list) => (
          <>
            <p>{t('access.factorsBody')}</p>
            <SelectField
              id="factor"
              label={t('access.factor')}
              value={id}
              onChange={bind('chosen').onChange}
              choices={list.map((factor) => ({
                value: factor.id,
                label: [kind(factor.type), factor.description].filter(Boolean).join(' · '),
              }))}
            />
            <TextField
              {...bind('password', 'own-password')}
              required
              type="password"
              label={t('access.ownPassword')}
            />
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}
