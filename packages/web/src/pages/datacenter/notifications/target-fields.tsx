/** The form fields that depend on the type of a notification target. */
import { Button, TextInput } from '@patternfly/react-core';
import { AreaField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import type { Pair, TargetDraft, TargetKind, TextKey } from './targets.ts';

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

const presetHelp = {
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
  const token = { ...bind(props, 'token'), type: 'password', label: t('notification.token') } as const;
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

const modes = [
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
          label={t('notification.users')}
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
              label={t('notification.port')}
              placeholder={modes.find(({ value }) => value === props.draft.mode)?.port ?? ''}
              min={1}
              max={65_535}
            />
            <TextField {...bind(props, 'username')} label={t('notification.username')} />
            <TextField
              {...bind(props, 'password')}
              type="password"
              label={t('notification.password')}
              help={props.isNew ? undefined : t('notification.keepHelp')}
            />
          </div>
        </>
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
        placeholder={'{ "text": {{ json message }} }'}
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
            aria-label={`${title}: ${t('notification.value')}`}
            placeholder={t(isSecret ? 'notification.secretValue' : 'notification.value')}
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
