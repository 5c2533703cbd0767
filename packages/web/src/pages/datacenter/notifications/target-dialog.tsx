import {
  matchers,
  notificationTargets,
  sendmailTargets,
  smtpTargets,
} from '@ryokan/api/methods/cluster/notifications.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../api/query.ts';
import { api } from '../../../api/session.ts';
import { Loading } from '../../../components/feedback/loading.tsx';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { type Key, useT } from '../../../i18n/index.ts';
import { type Target, targetsOf } from './targets.ts';

const modes = {
  tls: 'notification.mode.tls',
  starttls: 'notification.mode.starttls',
  insecure: 'notification.mode.insecure',
} as const satisfies Record<string, Key>;
type Mode = keyof typeof modes;

/** Name of the default matcher, which routes all notifications until other matchers are added. */
const defaultMatcherName = 'default-matcher';

interface Props {
  readonly target?: Target;
  readonly onClose: () => void;
}

/** Dialog for adding or editing a notification target. Loads the current values before showing the form. */
export function TargetDialog({ target, onClose }: Props) {
  const name = target?.name ?? '';
  const methods = target?.type === 'sendmail' ? sendmailTargets : smtpTargets;
  const { data } = useCall(methods.get, { name }, { enabled: target !== undefined, staleTime: 0 });
  const { data: rules } = useCall(matchers.list, {});
  if ((target && !data) || !rules) return <Loading />;
  const present = (data ?? {}) as Readonly<Record<string, unknown>>;
  const rule = rules.find((matcher) => matcher.name === defaultMatcherName);
  return (
    <Form
      present={present}
      onClose={onClose}
      {...(target ? { target } : {})}
      listening={rule ? targetsOf(rule) : []}
    />
  );
}

function Form(
  props: Props & {
    readonly present: Readonly<Record<string, unknown>>;
    /** Names of the targets that receive all notifications. */
    readonly listening: readonly string[];
  },
) {
  const t = useT();
  const { target, present, listening: subscribedTargets, onClose } = props;
  const text = (key: string) => String(present[key] ?? '');
  const [name, setName] = useState(target?.name ?? '');
  const [server, setServer] = useState(text('server'));
  const [mode, setMode] = useState<Mode>((present.mode as Mode | undefined) ?? 'tls');
  const [port, setPort] = useState(text('port'));
  const [username, setUsername] = useState(text('username'));
  const [password, setPassword] = useState('');
  const [from, setFrom] = useState(text('from-address'));
  const [mailto, setMailto] = useState(((present.mailto as string[] | undefined) ?? []).join(', '));
  const [subscribed, setSubscribed] = useState(target ? subscribedTargets.includes(target.name) : true);
  const isSmtp = target?.type !== 'sendmail';
  const addresses = mailto.split(/[,;\s]+/).filter(Boolean);
  const save = async () => {
    const removed = Object.entries({ port, username, mailto: addresses.join(), 'from-address': from })
      .filter(([key, value]) => value === '' && present[key] !== undefined)
      .map(([key]) => key);
    const values = {
      name,
      ...(addresses.length > 0 ? { mailto: addresses } : {}),
      ...(target && removed.length > 0 ? { delete: removed } : {}),
    };
    if (isSmtp) {
      const login = { ...(username ? { username } : {}), ...(password ? { password } : {}) };
      const smtp = { ...values, server, mode, 'from-address': from, ...(port ? { port: Number(port) } : {}) };
      await api.call(target ? smtpTargets.update : smtpTargets.create, { ...smtp, ...login });
    } else await api.call(sendmailTargets.update, { ...values, ...(from ? { 'from-address': from } : {}) });
    if (subscribed !== subscribedTargets.includes(name)) {
      const others = subscribedTargets.filter((other) => other !== name);
      const next = subscribed ? [...others, name] : others;
      const change = next.length > 0 ? { target: next } : { delete: ['target'] };
      await api.call(matchers.update, { name: defaultMatcherName, ...change });
    }
    await invalidate(notificationTargets, matchers.list);
  };
  return (
    <FormDialog
      title={target ? t('notification.editTitle', { name }) : t('notification.add')}
      submit={t(target ? 'action.save' : 'backupJob.submit')}
      ready={name !== '' && (!isSmtp || (server !== '' && from !== '' && addresses.length > 0))}
      onClose={onClose}
      onSubmit={save}
    >
      {target ? null : (
        <TextField id="name" label={t('column.name')} required value={name} onChange={setName} />
      )}
      <TextField
        id="mailto"
        label={t('notification.mailto')}
        help={t('notification.mailtoHelp')}
        required={isSmtp}
        value={mailto}
        onChange={setMailto}
      />
      <TextField id="from" label={t('notification.from')} required={isSmtp} value={from} onChange={setFrom} />
      {isSmtp ? (
        <>
          <TextField
            id="server"
            label={t('notification.server')}
            placeholder="mail.example.com"
            required
            mono
            value={server}
            onChange={setServer}
          />
          <div className="ry-form-grid">
            <SelectField
              id="mode"
              label={t('notification.encryption')}
              value={mode}
              onChange={(value) => setMode(value as Mode)}
              choices={(Object.keys(modes) as Mode[]).map((option) => ({
                value: option,
                label: t(modes[option]),
              }))}
            />
            <NumberField
              id="port"
              label={t('notification.port')}
              placeholder={{ tls: '465', starttls: '587', insecure: '25' }[mode]}
              min={1}
              max={65_535}
              value={port}
              onChange={setPort}
            />
          </div>
          <TextField
            id="username"
            label={t('notification.username')}
            value={username}
            onChange={setUsername}
          />
          <TextField
            id="password"
            type="password"
            label={t('notification.password')}
            {...(present.username ? { help: t('notification.passwordHelp') } : {})}
            value={password}
            onChange={setPassword}
          />
        </>
      ) : null}
      <CheckField
        id="listens"
        label={t('notification.everything')}
        help={t('notification.everythingHelp')}
        value={subscribed}
        onChange={setSubscribed}
      />
    </FormDialog>
  );
}
