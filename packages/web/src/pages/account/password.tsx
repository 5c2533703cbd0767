import { Button, Form } from '@patternfly/react-core';
import { healthReport } from '@ryokan/api/methods/cluster/health.ts';
import { nodeWarnings } from '@ryokan/api/methods/node/nodes.ts';
import { useState } from 'react';
import { invalidate } from '../../api/query.ts';
import { changeOwnPassword, useSession } from '../../api/session.ts';
import { Panel } from '../../components/facts.tsx';
import { toast } from '../../components/feedback/toasts.tsx';
import { FormContext, useFormState } from '../../forms/core/form-state.ts';
import { useLeaveGuard } from '../../forms/core/unsaved-input.ts';
import { useFields } from '../../forms/core/use-fields.ts';
import { TextField } from '../../forms/fields.tsx';
import { FormError } from '../../forms/form-dialog.tsx';
import { isValidNewPassword, noPassword, PasswordFields } from '../../forms/password-fields.tsx';
import { useT } from '../../i18n/index.ts';

/** Form for changing the current user's password. */
export function Password() {
  const t = useT();
  const { username = '' } = useSession() ?? {};
  const [, realm = ''] = username.split(/@(?=[^@]*$)/);
  const [{ currentPassword, next }, bind, set] = useFields({ currentPassword: '', next: noPassword });
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<unknown>();
  const ready = isValidNewPassword(next) && currentPassword !== '' && !busy;
  // Passing `ready` would mark the fields as missing once a successful change has cleared them.
  const form = useFormState(true);
  useLeaveGuard(() => next.password !== '' && !busy);
  const save = async () => {
    setBusy(true);
    setError(undefined);
    try {
      const { password } = next;
      await changeOwnPassword({
        userid: username,
        password,
        'confirmation-password': currentPassword,
      });
      await invalidate(nodeWarnings, healthReport);
      set({ currentPassword: '', next: noPassword });
      toast({ variant: 'success', title: t('account.passwordChanged') });
    } catch (failure) {
      setError(form.reject(failure));
    }
    setBusy(false);
  };
  if (realm !== 'pve' && realm !== 'pam')
    return <p className="ry-page-note">{t('account.passwordElsewhere', { realm })}</p>;
  return (
    <div className="ry-summary">
      <Panel title={t('account.changePassword')} className="ry-narrow">
        <Form
          onSubmit={(event) => {
            event.preventDefault();
            if (ready && form.check()) void save();
          }}
        >
          <div aria-live="assertive">{error ? <FormError error={error} /> : null}</div>
          <FormContext value={form.context}>
            <TextField
              {...bind('currentPassword', 'own-password')}
              name="confirmation-password"
              type="password"
              label={t('account.currentPassword')}
              required
            />
            <PasswordFields {...bind('next')} />
          </FormContext>
          <p className="ry-subtle">{t('account.passwordEndsSessions')}</p>
          <div>
            <Button type="submit" isLoading={busy} isDisabled={!ready}>
              {t('account.changePassword')}
            </Button>
          </div>
        </Form>
      </Panel>
    </div>
  );
}
