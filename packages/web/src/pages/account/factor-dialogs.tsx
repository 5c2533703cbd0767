/**
 * Dialogs for adding and removing second factors. Each asks for the password, so that a stolen session is not
 * enough to change them.
 */
import { Button } from '@patternfly/react-core';
import { tfaAdd, tfaDelete, tfaUser } from '@ryokan/api/methods/access/access-tfa.ts';
import { startRegistration } from '@simplewebauthn/browser';
import { useState } from 'react';
import { invalidate } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { api } from '../../api/session.ts';
import { CopyField } from '../../components/copy-field.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { QrCode } from '../../components/qr-code.tsx';
import { useFields } from '../../forms/core/use-fields.ts';
import { TextField } from '../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import '../../components/paper.css';
import './account.css';

interface DialogProps {
  readonly userid: string;
  readonly onClose: () => void;
}

function PasswordField({ value, onChange }: { value: string; onChange: (value: string) => void }) {
  const t = useT();
  return (
    <TextField
      id="own-password"
      type="password"
      label={t('access.ownPassword')}
      required
      value={value}
      onChange={onChange}
    />
  );
}

const base32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';

/** Generates a random 160-bit TOTP secret in base32, the format that authenticator apps expect. */
function newSecret(): string {
  // There is no modulo bias, because 256 is a multiple of 32.
  return Array.from(crypto.getRandomValues(new Uint8Array(32)), (byte) => base32[byte % 32]).join('');
}

function totpUri(userid: string, secret: string): string {
  const label = `Ryokan ${location.hostname}`;
  return `otpauth://totp/${encodeURIComponent(`${label}:${userid}`)}?secret=${secret}&issuer=${encodeURIComponent(label)}`;
}

export function AddTotpDialog({ userid, onClose }: DialogProps) {
  const t = useT();
  const [secret] = useState(newSecret);
  const [{ description, code, password }, bind, set] = useFields({ description: '', code: '', password: '' });
  const uri = totpUri(userid, secret);
  return (
    <FormDialog
      title={t('account.addTotp')}
      submit={t('access.add')}
      ready={/^\d{6}$/.test(code) && password !== ''}
      onClose={onClose}
      request={requestOf(tfaAdd, { userid, type: 'totp', totp: uri, value: code, description, password })}
      refresh={[tfaUser]}
    >
      <p>{t('account.scan')}</p>
      <div className="ry-qr">
        <QrCode text={uri} label={t('account.qr')} />
        <CopyField label={t('account.secret')} text={secret} />
      </div>
      <TextField
        id="totp-code"
        name="value"
        label={t('account.code')}
        help={t('account.codeHelp')}
        required
        mono
        value={code}
        onChange={(value) => set({ code: value.replace(/\s/g, '') })}
      />
      <TextField
        {...bind('description', 'totp-description')}
        label={t('word.description')}
        placeholder={t('account.descriptionExample')}
      />
      <PasswordField {...bind('password')} />
    </FormDialog>
  );
}

export function AddKeyDialog({ userid, onClose }: DialogProps) {
  const t = useT();
  const [{ description, password }, bind] = useFields({ description: '', password: '' });
  return (
    <FormDialog
      title={t('account.addKey')}
      submit={t('account.registerKey')}
      ready={password !== ''}
      onClose={onClose}
      onSubmit={async () => {
        const registration = await api.call(tfaAdd, { userid, type: 'webauthn', description, password });
        const { publicKey: optionsJSON } = JSON.parse(registration.challenge ?? '{}') as {
          publicKey: Parameters<typeof startRegistration>[0]['optionsJSON'];
        };
        const value = JSON.stringify(await startRegistration({ optionsJSON }));
        await api.call(tfaAdd, { userid, type: 'webauthn', challenge: optionsJSON.challenge, value });
        await invalidate(tfaUser);
      }}
    >
      <p>{t('account.keyIntro')}</p>
      <TextField
        {...bind('description', 'key-description')}
        label={t('word.description')}
        placeholder={t('account.keyExample')}
      />
      <PasswordField {...bind('password')} />
    </FormDialog>
  );
}

export function AddRecoveryDialog({ userid, onClose }: DialogProps) {
  const t = useT();
  const [{ password }, bind] = useFields({ password: '' });
  const [keys, setKeys] = useState<readonly string[]>();
  if (keys) return <RecoveryKeysDialog userid={userid} keys={keys} onClose={onClose} />;
  return (
    <FormDialog
      title={t('account.addRecovery')}
      submit={t('account.makeKeys')}
      returnsSecret
      ready={password !== ''}
      onClose={onClose}
      request={requestOf(tfaAdd, { userid, type: 'recovery', password })}
      refresh={[tfaUser]}
      onSubmit={async (send) => {
        const { recovery } = await send();
        setKeys(recovery ?? []);
        return stayOpen;
      }}
    >
      <p>{t('account.recoveryIntro')}</p>
      <PasswordField {...bind('password')} />
    </FormDialog>
  );
}

function RecoveryKeysDialog({ userid, keys, onClose }: DialogProps & { keys: readonly string[] }) {
  const t = useT();
  const [copied, setCopied] = useState(false);
  const copy = async () => {
    await navigator.clipboard.writeText(keys.join('\n'));
    setCopied(true);
  };
  return (
    <Dialog
      title={t('account.recoveryTitle')}
      buttons={
        <>
          <Button onClick={onClose}>{t('access.secretKept')}</Button>
          <Button variant="secondary" onClick={() => void copy()}>
            {t(copied ? 'action.copied' : 'action.copy')}
          </Button>
          <Button variant="secondary" onClick={() => window.print()}>
            {t('account.print')}
          </Button>
        </>
      }
    >
      <div className="ry-form-rows ry-print">
        <Alert isInline variant="warning" title={t('account.recoveryOnce')} />
        <p className="ry-print-only">
          Ryokan {location.hostname}: {userid}
        </p>
        <ol className="ry-recovery-keys">
          {keys.map((key) => (
            <li key={key}>
              <code>{key}</code>
            </li>
          ))}
        </ol>
      </div>
    </Dialog>
  );
}

export function RemoveFactorDialog({ userid, id, onClose }: DialogProps & { id: string }) {
  const t = useT();
  const [{ password }, bind] = useFields({ password: '' });
  return (
    <FormDialog
      title={t('account.removeTitle')}
      submit={t('action.remove')}
      ready={password !== ''}
      onClose={onClose}
      request={requestOf(tfaDelete, { userid, id, password })}
      refresh={[tfaUser]}
    >
      <p>{t('account.removeBody')}</p>
      <PasswordField {...bind('password')} />
    </FormDialog>
  );
}
