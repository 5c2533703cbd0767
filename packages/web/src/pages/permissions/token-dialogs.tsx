import { Button } from '@patternfly/react-core';
import { tokenCreate, userList } from '@ryokan/api/methods/access/access.ts';
import { useState } from 'react';
import { requestOf } from '../../api/request.ts';
import { useSession } from '../../api/session.ts';
import { CopyField } from '../../components/copy-field.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { useEditForm } from '../../forms/core/edit-form.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { useChoice } from '../../forms/core/shown-state.ts';
import { useFields } from '../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';

/** Dialog for creating an API token. It then shows the secret, which cannot be retrieved later. */
export function AddTokenDialog({ users, onClose }: { users: readonly string[]; onClose: () => void }) {
  const t = useT();
  const session = useSession();
  const [userid, setUserid] = useChoice(users, session?.username);
  const form = useEditForm(tokenCreate, undefined, { privsep: true });
  const { tokenid = '' } = form.values;
  const [{ days }, bind] = useFields({ days: '0' });
  const [newToken, setNewToken] = useState<{ id: string; secret: string }>();
  if (newToken) return <SecretDialog id={newToken.id} secret={newToken.secret} onClose={onClose} />;
  return (
    <FormDialog
      title={t('access.addToken')}
      submit={t('access.add')}
      rules={rulesOf(tokenCreate)}
      returnsSecret
      ready={/^[A-Za-z][A-Za-z0-9.\-_]+$/.test(tokenid)}
      onClose={onClose}
      request={requestOf(tokenCreate, {
        ...form.values,
        userid,
        tokenid,
        ...(days === '0' ? {} : { expire: Math.floor(Date.now() / 1000) + Number(days) * 86_400 }),
      })}
      refresh={[userList]}
      onSubmit={async (send) => {
        const answer = await send();
        setNewToken({ id: answer['full-tokenid'], secret: answer.value });
        return stayOpen;
      }}
    >
      <SelectField
        id="token-user"
        label={t('column.user')}
        value={userid}
        onChange={setUserid}
        choices={users}
      />
      <TextField id="token-id" label={t('word.token')} required mono {...form.text('tokenid')} />
      <CheckField
        id="token-privsep"
        label={t('access.privsepLabel')}
        help={t('access.privsepHelp')}
        {...form.flag('privsep')}
      />
      <SelectField
        {...bind('days', 'token-days')}
        label={t('rights.expiresIn')}
        choices={['0', '30', '90', '365'].map((option) => ({
          value: option,
          label: option === '0' ? t('access.never') : t('rights.days', { count: Number(option) }),
        }))}
      />
      <TextField id="token-comment" label={t('access.comment')} {...form.text('comment')} />
    </FormDialog>
  );
}

/**
 * Shows a token's secret, along with a curl command for testing the token. The secret is never shown again.
 */
export function SecretDialog({ id, secret, onClose }: { id: string; secret: string; onClose: () => void }) {
  const t = useT();
  const url = `${window.location.origin}/api2/json/version`;
  const curl = `curl --insecure --header 'Authorization: PVEAPIToken=${id}=${secret}' ${url}`;
  return (
    <Dialog
      title={t('access.secretTitle')}
      buttons={<Button onClick={onClose}>{t('access.secretKept')}</Button>}
    >
      <div className="ry-form-rows">
        <Alert isInline variant="warning" title={t('access.secretOnce')} />
        <CopyField label={t('word.token')} text={id} />
        <CopyField label={t('access.secretTitle')} text={secret} />
        <p>{t('rights.curl')}</p>
        <CopyField label={t('rights.curl')} text={curl} />
      </div>
    </Dialog>
  );
}
