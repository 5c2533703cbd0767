/** The form fields that depend on the type of a notification target. */
import { Button, TextInput } from '@patternfly/react-core';
import { AreaField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { type Pair, type TargetDraft, type TargetKind, type TextKey, usesOAuth } from './targets.ts';

interface Props {
  readonly kind: TargetKind;
  readonly draft: TargetDraft;
  readonly isNew: boolean;
  readonly change: (changes: Partial<TargetDraft>) => void;
}

const bind = ({ draft, change }: Props, key: TextKey) => ({
  id: key,
  name: key === 'url' ? [key, 'webhook-url'] : key,
  value: draft[key],
  onChange: (value: string) => change({ [key]: value }),
});

export const presetHelp = {
  slack: 'notification.slackHelp',
  teams: 'notification.teamsHelp',
  discord: 'notification.discordHelp',
  ntfy: 'notification.ntfyHelp',
} as const;

export function TargetFields(props: Props) {
  const t = useT();
  const { kind, isNew } = props;
  if (kind === 'smtp' || kind === 'sendmail') return <EmailFields {...props} />;
  if (kind === 'webhook') return <WebhookFields {...props} />;
  const token = { ...bind(props, 'token'), type: 'password', label: t('word.token') } as const;
  if (kind === 'gotify') {
    return (
      <>
        <TextField
          {...bind(props, 'server')}
          label="URL"
          placeholder="https://push.example.com"
          required
          mono
        />
        <TextField {...token} required={isNew} help={isNew ? undefined : t('notification.keepHelp')} />
      </>
    );
  }
  return (
    <>
      <TextField {...bind(props, 'url')} label="URL" help={t(presetHelp[kind])} required mono />
      {kind === 'ntfy' ? <TextField {...token} help={t('notification.ntfyTokenHelp')} /> : null}
    </>
  );
}

export const modes = [
  { value: 'tls', label: 'notification.mode.tls', port: '465' },
  { value: 'starttls', label: 'notification.mode.starttls', port: '587' },
  { value: 'insecure', label: 'notification.mode.insecure', port: '25' },
] as const;

function EmailFields(props: Props) {
  const t = useT();
  const isSmtp = props.kind === 'smtp';
  return (
    <>
      <div className="ry-form-grid">
        <TextField
          {...bind(props, 'mailto')}
          required={props.draft['mailto-user'] === ''}
          label={t('notification.mailto')}
          help={t('notification.mailtoHelp')}
        />
        <TextField
          {...bind(props, 'mailto-user')}
          label={t('word.users')}
          help={t('notification.usersHelp')}
        />
      </div>
      <TextField {...bind(props, 'from-address')} label={t('notification.from')} required={isSmtp} />
      {isSmtp ? (
        <>
          <TextField
            {...bind(props, 'server')}
            label={t('notification.smtp')}
            placeholder="mail.example.com"
            required
            mono
          />
          <div className="ry-form-grid">
            <SelectField
              {...bind(props, 'mode')}
              label={t('notification.encryption')}
              choices={modes.map(({ value, label }) => ({ value, label: t(label) }))}
            />
            <NumberField
              {...bind(props, 'port')}
              label={t('word.port')}
              placeholder={modes.find(({ value }) => value === props.draft.mode)?.port ?? ''}
              min={1}
              max={65_535}
            />
            <LoginFields {...props} />
          </div>
        </>
      ) : null}
    </>
  );
}

const providers = [
  { value: 'microsoft-oauth2', label: 'Microsoft 365 (OAuth 2)', server: 'smtp.office365.com' },
  { value: 'google-oauth2', label: 'Google (OAuth 2)', server: 'smtp.gmail.com' },
];

function LoginFields(props: Props) {
  const t = useT();
  const { draft, isNew, change } = props;
  const help = isNew ? undefined : t('notification.keepHelp');
  const choose = (method: string) => {
    const server = providers.find(({ value }) => value === method)?.server;
    const isCustom = draft.server !== '' && providers.every((other) => other.server !== draft.server);
    change({
      'auth-method': server ? method : '',
      ...(server && !isCustom ? { server, mode: 'starttls', port: '' } : {}),
    });
  };
  return (
    <>
      <SelectField
        id="auth-method"
        label={t('notification.authMethod')}
        value={draft['auth-method'] || 'plain'}
        onChange={choose}
        choices={[{ value: 'plain', label: t('login.password') }, ...providers]}
        help={usesOAuth(draft) ? t('notification.oauthHelp') : undefined}
      />
      <TextField {...bind(props, 'username')} label={t('login.user')} />
      {usesOAuth(draft) ? (
        <>
          <TextField {...bind(props, 'oauth2-client-id')} label={t('notification.clientId')} required mono />
          <TextField
            {...bind(props, 'oauth2-client-secret')}
            type="password"
            label={t('notification.clientSecret')}
            required={isNew}
            help={help}
          />
        </>
      ) : (
        <TextField {...bind(props, 'password')} type="password" label={t('login.password')} help={help} />
      )}
      {draft['auth-method'] === 'microsoft-oauth2' ? (
        <TextField {...bind(props, 'oauth2-tenant-id')} label={t('notification.tenantId')} required mono />
      ) : null}
    </>
  );
}

function WebhookFields(props: Props) {
  const t = useT();
  const { draft, change } = props;
  return (
    <>
      <TextField {...bind(props, 'url')} label="URL" required mono />
      <SelectField
        {...bind(props, 'method')}
        label={t('notification.method')}
        choices={['post', 'put', 'get'].map((value) => ({ value, label: value.toUpperCase() }))}
      />
      <Pairs
        title={t('notification.headers')}
        add={t('notification.addHeader')}
        pairs={draft.header}
        onChange={(header) => change({ header })}
      />
      <AreaField
        {...bind(props, 'body')}
        label={t('notification.body')}
        help={t('notification.bodyHelp')}
        placeholder={t('notification.bodyExample', { example: '{ "text": {{ json message }} }' })}
        rows={6}
        mono
      />
      <Pairs
        title={t('notification.secrets')}
        add={t('notification.addSecret')}
        isSecret
        pairs={draft.secret}
        onChange={(secret) => change({ secret })}
      />
    </>
  );
}

function Pairs(props: {
  title: string;
  add: string;
  isSecret?: boolean;
  pairs: readonly Pair[];
  onChange: (pairs: readonly Pair[]) => void;
}) {
  const t = useT();
  const { title, pairs, onChange, isSecret } = props;
  const set = (index: number, changes: Partial<Pair>) =>
    onChange(pairs.map((pair, at) => (at === index ? { ...pair, ...changes } : pair)));
  return (
    <fieldset className="ry-form-rows">
      <legend className="ry-small-heading">{title}</legend>
      {pairs.map((pair, index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: the rows have no identity and no state of their own
        <div key={index} className="ry-rule-row">
          <TextInput
            aria-label={`${title}: ${t('column.name')}`}
            placeholder={t('column.name')}
            value={pair.name}
            onChange={(_, name) => set(index, { name })}
          />
          <TextInput
            aria-label={`${title}: ${t('word.value')}`}
            placeholder={t(isSecret ? 'notification.secretValue' : 'word.value')}
            type={isSecret ? 'password' : 'text'}
            autoComplete={isSecret ? 'new-password' : 'off'}
            value={pair.value}
            onChange={(_, value) => set(index, { value })}
          />
          <Button variant="link" isInline onClick={() => onChange(pairs.filter((_, at) => at !== index))}>
            {t('action.remove')}
          </Button>
        </div>
      ))}
      <div>
        <Button variant="link" isInline onClick={() => onChange([...pairs, { name: '', value: '' }])}>
          {props.add}
        </Button>
      </div>
    </fieldset>
  );
}
