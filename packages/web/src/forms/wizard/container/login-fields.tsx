import { useT } from '../../../i18n/index.ts';
import { TextField } from '../../fields.tsx';
import { SshKeysField } from '../../ssh-keys-field.tsx';
import { problemText } from '../wizard-state.ts';
import { useContainer } from './container-model.ts';

/** Fields for the root password and SSH keys. */
export function LoginFields() {
  const t = useT();
  const { draft, change, problems } = useContainer();
  return (
    <fieldset className="ry-card">
      <legend>{t('newct.login')}</legend>
      <div className="ry-form-grid">
        <TextField
          id="password"
          type="password"
          label={t('newct.password')}
          value={draft.password}
          onChange={(password) => change({ password })}
          problem={problemText(problems, 'password')}
        />
        <TextField
          id="password-again"
          type="password"
          label={t('newct.passwordAgain')}
          value={draft.passwordAgain}
          onChange={(passwordAgain) => change({ passwordAgain })}
          problem={problemText(problems, 'passwordAgain')}
        />
      </div>
      <SshKeysField
        id="ssh-keys"
        value={draft.sshKeys}
        onChange={(sshKeys) => change({ sshKeys })}
        problem={problemText(problems, 'ssh-public-keys')}
      />
      <p className="ry-subtle">{t('newct.noLogin')}</p>
    </fieldset>
  );
}
