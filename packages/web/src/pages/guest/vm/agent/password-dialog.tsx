import { agentSetUserPassword } from '@ryokan/api/methods/qemu/qemu-agent.ts';
import { requestOf } from '../../../../api/request.ts';
import { toast } from '../../../../components/feedback/toasts.tsx';
import { useFields } from '../../../../forms/core/use-fields.ts';
import { TextField } from '../../../../forms/fields.tsx';
import { FormDialog } from '../../../../forms/form-dialog.tsx';
import { useT } from '../../../../i18n/index.ts';

/** Minimum password length that the API accepts. */
const minPasswordLength = agentSetUserPassword.params.properties.password.minLength ?? 5;

/** Dialog for resetting the password of a user inside the guest, for example after a lockout. */
export default function PasswordDialog(props: { node: string; vmid: number; onClose: () => void }) {
  const t = useT();
  const { node, vmid } = props;
  const [{ username, password }, bind] = useFields({ username: '', password: '' });
  const tooShort = password !== '' && password.length < minPasswordLength;
  return (
    <FormDialog
      title={t('agent.setPassword')}
      submit={t('agent.setPassword')}
      ready={username.trim() !== '' && password.length >= minPasswordLength}
      onClose={props.onClose}
      request={requestOf(agentSetUserPassword, { node, vmid, username: username.trim(), password })}
      onSubmit={async (send) => {
        await send();
        toast({ variant: 'success', title: t('agent.passwordSet', { user: username.trim() }) });
      }}
    >
      <TextField {...bind('username', 'guest-user')} label={t('agent.user')} help={t('agent.userHelp')} />
      <TextField
        {...bind('password', 'guest-password')}
        type="password"
        label={t('access.newPassword')}
        problem={tooShort ? t('agent.passwordShort', { count: minPasswordLength }) : undefined}
      />
    </FormDialog>
  );
}
