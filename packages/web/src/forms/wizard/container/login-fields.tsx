import { useT } from '../../../i18n/index.ts';
import { bindingsOf } from '../../core/use-fields.ts';
import { TextField } from '../../fields.tsx';
import { SshKeysField } from '../../ssh-keys-field.tsx';
import { problemText } from '../wizard-state.ts';
import { useContainer } from './container-model.ts';

/** Fields for the root password and SSH keys. */
export function LoginFields() {
  const t = useT();
  const { draft, change, problems } = useContainer();
  const bind = bindingsOf(draft, change);
  return (
    <fieldset className="ry-card">
      <legend>{t('newct.login')}</legend>
      <div className="ry-form-grid">
        <TextField
          {...bind('password')}
          type="password"
          label={t('login.password')}
          problem={problemText(problems, 'password')}
        />
        <TextField
          {...bind('passwordAgain', 'password-again')}
          type="password"
          label={t('access.again')}
          problem={problemText(problems, 'passwordAgain')}
        />
      </div>
      <SshKeysField {...bind('sshKeys', 'ssh-keys')} problem={problemText(problems, 'ssh-public-keys')} />
      <p className="ry-subtle">{t('newct.noLogin')}</p>
    </fieldset>
  );
}
