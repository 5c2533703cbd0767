/** Repeats the login of the current user without leaving the page. Only OpenID has to leave it. */
import { Button, Form, TextInput } from '@patternfly/react-core';
import { accessRealms } from '@ryokan/api/methods/access/access.ts';
import { type FormEvent, useState } from 'react';
import { beginOpenIdLogin } from '../../api/openid-login.ts';
import { useCall } from '../../api/query.ts';
import { type Challenge, login, useSession } from '../../api/session.ts';
import { Dialog } from '../../components/dialog.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { describeError } from '../../components/feedback/error-notice.tsx';
import { LoginLinkCommand, useIsRoot } from '../../components/root-button.tsx';
import { Field } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import SecondStep from './second-step.tsx';

export default function LoginAgainDialog({ onDone }: { onDone: (isLoggedIn: boolean) => void }) {
  const t = useT();
  const isRoot = useIsRoot();
  const user = useSession()?.username ?? '';
  const [name = '', realm = ''] = user.split(/@(?=[^@]*$)/);
  const isOpenId = useCall(accessRealms, {}).data?.find((entry) => entry.realm === realm)?.type === 'openid';
  const [password, setPassword] = useState('');
  const [challenge, setChallenge] = useState<Challenge>();
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<string>();
  const submit = async (event: FormEvent) => {
    event.preventDefault();
    setBusy(true);
    setError(undefined);
    try {
      if (isOpenId) return await beginOpenIdLogin(realm, location.pathname + location.search);
      const next = await login(name, realm, password);
      if (next) setChallenge(next);
      else onDone(true);
    } catch (failure) {
      const isRefused = (failure as { status?: number }).status === 401;
      setError(isRefused ? t('account.wrongPassword') : describeError(failure, t).text);
    } finally {
      setBusy(false);
      setPassword('');
    }
  };
  return (
    <Dialog
      title={t('account.loginAgain')}
      about={t('account.loginAgainWhy', { user })}
      isSubmitted
      onClose={() => onDone(false)}
    >
      {challenge ? (
        <SecondStep challenge={challenge} onDone={() => onDone(true)} />
      ) : (
        <Form onSubmit={submit}>
          <div aria-live="assertive">{error ? <Alert isInline variant="danger" title={error} /> : null}</div>
          {isOpenId ? null : (
            <Field id="login-again-password" label={t('login.password')}>
              <TextInput
                id="login-again-password"
                type="password"
                autoComplete="current-password"
                autoFocus
                value={password}
                onChange={(_, value) => setPassword(value)}
              />
            </Field>
          )}
          <Button type="submit" isLoading={busy} isDisabled={busy || (!isOpenId && password === '')}>
            {isOpenId ? t('login.openid', { name: realm }) : t('login.submit')}
          </Button>
          {isRoot ? <LoginLinkCommand /> : null}
        </Form>
      )}
    </Dialog>
  );
}
