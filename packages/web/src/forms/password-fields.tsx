import { checkValue } from '@ryokan/api/check-value.ts';
import { accessPassword } from '@ryokan/api/methods/access/access.ts';
import { useT } from '../i18n/index.ts';
import { localized } from '../i18n/messages.ts';
import { TextField } from './fields.tsx';

const passwordError = (password: string) =>
  checkValue(accessPassword.params.properties.password, password).error;

export interface NewPassword {
  readonly password: string;
  readonly again: string;
}

export const noPassword: NewPassword = { password: '', again: '' };

export const isValidNewPassword = ({ password, again }: NewPassword): boolean =>
  passwordError(password) === undefined && password === again;

/** Fields for a new password and its confirmation, validated as the user types. */
export function PasswordFields(props: { value: NewPassword; onChange: (value: NewPassword) => void }) {
  const t = useT();
  const { value, onChange } = props;
  const { password, again } = value;
  const problem = password === '' ? undefined : passwordError(password);
  return (
    <>
      <TextField
        id="new-password"
        name="password"
        type="password"
        label={t('access.newPassword')}
        help={t('access.passwordHelp')}
        required
        problem={problem === undefined ? undefined : localized(problem)}
        value={password}
        onChange={(next) => onChange({ ...value, password: next })}
      />
      <TextField
        id="again-password"
        type="password"
        label={t('access.again')}
        required
        problem={again !== '' && again !== password ? t('access.different') : undefined}
        value={again}
        onChange={(next) => onChange({ ...value, again: next })}
      />
    </>
  );
}
