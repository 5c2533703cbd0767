import { alertsConfirm, alertsSetup, alertsStatus, alertTypes } from '@ryokan/api/methods/cluster/alerts.ts';
import { notificationHistory } from '@ryokan/api/methods/cluster/notification-extensions.ts';
import { matchers, notificationTargets } from '@ryokan/api/methods/cluster/notifications.ts';
import { useState } from 'react';
import { invalidate } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { currentLanguage, useT } from '../../../i18n/index.ts';
import { modes, presetHelp } from './target-fields.tsx';
import { isPreset, kindNames, targetMethods } from './targets.ts';

interface Props {
  /** A type of `alertTypes`, or `target:NAME` for an existing target. */
  readonly initial: string;
  readonly targets: readonly string[];
  readonly onClose: () => void;
}

const refresh = () => invalidate(alertsStatus, notificationTargets, matchers.list, notificationHistory);

/** Asks where alerts go, sends a test message, and asks whether it has arrived. */
export default function AlertSetup({ initial, targets, onClose }: Props) {
  const t = useT();
  const [choice, setChoice] = useState(initial);
  const [sent, setSent] = useState<{ target: string; isNew: boolean }>();
  const form = useEditForm(alertsSetup, undefined, { mode: 'tls' });
  const type = alertTypes.find((other) => other === choice);
  if (sent) {
    const { target, isNew } = sent;
    const goBack = async () => {
      const { remove } = targetMethods[type === 'smtp' || type === 'gotify' ? type : 'webhook'];
      if (isNew) await api.call(remove, { name: target, unsubscribe: true });
      await refresh();
      setSent(undefined);
      return stayOpen;
    };
    return (
      <FormDialog
        key="confirm"
        title={t('alerts.arrivedQuestion')}
        submit={t('alerts.arrived')}
        request={requestOf(alertsConfirm, { target })}
        refresh={refresh}
        others={[{ text: t('alerts.notArrived'), run: goBack }]}
        onClose={onClose}
      >
        <p>{t('alerts.sent', { target })}</p>
      </FormDialog>
    );
  }
  const text = (name: Parameters<typeof form.text>[0]) => form.text(name).value;
  const { server, port, mode, username, password, url, token, 'from-address': from } = form.values;
  const mailto = text('mailto')
    .split(/[,;\s]+/)
    .filter(Boolean);
  const hasToken = type === 'ntfy' || type === 'gotify';
  const values =
    type === 'smtp'
      ? { mailto, server, port, mode, username, password, 'from-address': from }
      : { url, token: hasToken ? token : undefined };
  const language = currentLanguage() === 'ja' ? ('ja' as const) : undefined;
  const isComplete = type === 'smtp' ? mailto[0] && server : url && (type !== 'gotify' || token);
  return (
    <FormDialog
      key="target"
      title={t('alerts.question')}
      submit={t('alerts.send')}
      failed={t('alerts.notSent')}
      ready={!type || Boolean(isComplete)}
      request={requestOf(
        alertsSetup,
        type ? { type, language, ...values } : { target: choice.slice('target:'.length) },
      )}
      refresh={refresh}
      onClose={onClose}
      onSubmit={async (send) => {
        const before = await api.call(notificationTargets, {});
        const { target } = await send();
        setSent({ target, isNew: !before.some(({ name }) => name === target) });
        return stayOpen;
      }}
    >
      <SelectField
        id="type"
        label={t('alerts.destination')}
        value={choice}
        onChange={setChoice}
        choices={[
          ...targets.map((name) => ({ value: `target:${name}`, label: t('alerts.existing', { name }) })),
          ...alertTypes.map((value) => ({
            value,
            label: value === 'smtp' ? t('alerts.email') : kindNames(t)[value],
          })),
        ]}
      />
      {type === 'smtp' ? (
        <>
          <TextField
            id="mailto"
            {...form.text('mailto')}
            label={t('notification.mailto')}
            help={t('notification.mailtoHelp')}
            required
          />
          <TextField
            id="server"
            {...form.text('server')}
            label={t('notification.smtp')}
            placeholder="mail.example.com"
            required
            mono
          />
          <div className="ry-form-grid">
            <SelectField
              id="mode"
              {...form.text('mode')}
              label={t('notification.encryption')}
              choices={modes.map(({ value, label }) => ({ value, label: t(label) }))}
            />
            <NumberField
              id="port"
              {...form.text('port')}
              label={t('word.port')}
              placeholder={modes.find(({ value }) => value === mode)?.port ?? ''}
              min={1}
              max={65_535}
            />
            <TextField id="username" {...form.text('username')} label={t('login.user')} />
            <TextField id="password" {...form.text('password')} type="password" label={t('login.password')} />
          </div>
          <TextField
            id="from-address"
            {...form.text('from-address')}
            label={t('notification.from')}
            placeholder={username?.includes('@') ? username : (mailto[0] ?? '')}
          />
        </>
      ) : null}
      {type && type !== 'smtp' ? (
        <TextField
          id="url"
          {...form.text('url')}
          label="URL"
          help={isPreset(type) ? t(presetHelp[type]) : undefined}
          required
          mono
        />
      ) : null}
      {hasToken ? (
        <TextField
          id="token"
          {...form.text('token')}
          type="password"
          label={t('word.token')}
          required={type === 'gotify'}
          help={type === 'ntfy' ? t('notification.ntfyTokenHelp') : undefined}
        />
      ) : null}
    </FormDialog>
  );
}
