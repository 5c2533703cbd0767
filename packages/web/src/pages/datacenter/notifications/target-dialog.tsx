import type { Method } from '@ryokan/api/method.ts';
import {
  presetCreate,
  smtpAuthorize,
  smtpLoginUrl,
} from '@ryokan/api/methods/cluster/notification-extensions.ts';
import { matchers, notificationTargets } from '@ryokan/api/methods/cluster/notifications.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../../api/query.ts';
import { type ApiRequest, requestOf, sendRequests } from '../../../api/request.ts';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { currentLanguage, useT } from '../../../i18n/index.ts';
import { WithStored } from './stored-options.tsx';
import { defaultMatcher, setSubscribed, subscriptionRequest } from './subscription.ts';
import { TargetFields } from './target-fields.tsx';
import {
  draftOf,
  isComplete,
  isPreset,
  kindNames,
  type Options,
  optionsOf,
  type Target,
  type TargetDraft,
  type TargetKind,
  targetMethods,
  targetsOf,
  usesOAuth,
} from './targets.ts';

interface Props {
  readonly target: Target | undefined;
  readonly onClose: () => void;
}

export function TargetDialog({ target, onClose }: Props) {
  const t = useT();
  const name = target?.name ?? '';
  const answer = useCall(
    targetMethods[target?.type ?? 'smtp'].get,
    { name },
    { enabled: target !== undefined, staleTime: 0 },
  );
  if (!target) return <Form target={undefined} stored={{}} onClose={onClose} />;
  return (
    <WithStored title={t('notification.editTitle', { name })} answer={answer} onClose={onClose}>
      {(stored) => <Form target={target} stored={stored} onClose={onClose} />}
    </WithStored>
  );
}

function Form({ target, stored: loaded, onClose }: Props & { readonly stored: Options }) {
  const t = useT();
  const [stored] = useState(loaded);
  const { data: rules = [] } = useCall(matchers.list, {});
  const [{ kind, subscribed, responseUrl }, bind] = useFields({
    kind: (target?.type ?? 'smtp') as TargetKind,
    subscribed: target ? undefined : true,
    responseUrl: '',
  });
  const [draft, setDraft] = useState(() =>
    draftOf(!target && currentLanguage() === 'ja' ? { language: 'ja' } : stored),
  );
  const change = (changes: Partial<TargetDraft>) => setDraft((current) => ({ ...current, ...changes }));
  const { name, comment, token } = draft;
  const isSubscribed =
    subscribed ?? rules.some((rule) => rule.name === defaultMatcher && targetsOf(rule).includes(name));
  const canLogIn =
    usesOAuth(draft) &&
    (['auth-method', 'oauth2-client-id', 'oauth2-tenant-id', 'oauth2-client-secret'] as const).every(
      (key) => draft[key] === (stored[key] ?? ''),
    );
  const loginUrl = useCall(smtpLoginUrl, { name }, { enabled: canLogIn, staleTime: 0 }).data;
  const method: Method = isPreset(kind) ? presetCreate : targetMethods[kind][target ? 'update' : 'create'];
  const form = useEditForm(
    method,
    target && { ...optionsOf(target.type, draftOf(stored)), digest: stored.digest },
  );
  const targetRequests = (): ApiRequest[] => {
    if (isPreset(kind)) {
      const optional = { ...(comment ? { comment } : {}), ...(kind === 'ntfy' && token ? { token } : {}) };
      return [
        requestOf(presetCreate, {
          preset: kind,
          name,
          'webhook-url': draft.url,
          subscribe: isSubscribed,
          ...(draft.language === 'ja' ? { language: 'ja' as const } : {}),
          ...optional,
        }),
      ];
    }
    const options = optionsOf(kind, draft);
    const login =
      canLogIn && responseUrl ? [requestOf(smtpAuthorize, { name, 'response-url': responseUrl })] : [];
    return [
      requestOf(method, { name, ...(target ? form.changesWith(options) : form.valuesWith(options)) }),
      ...login,
    ];
  };
  const subscribes = !isPreset(kind) && subscribed !== undefined;
  const matcher = rules.find((rule) => rule.name === defaultMatcher);
  const save = async () => {
    await sendRequests(targetRequests());
    // Saving the target changes the digest, so the matcher is read again.
    if (subscribes) await setSubscribed(defaultMatcher, name, subscribed);
  };
  return (
    <FormDialog
      title={target ? t('notification.editTitle', { name }) : t('notification.add')}
      submit={t(target ? 'action.save' : 'access.add')}
      rules={rulesOf(
        isPreset(kind) ? presetCreate : targetMethods[kind].create,
        'body',
        'mailto',
        'mailto-user',
      )}
      ready={isComplete(kind, draft, !target)}
      wide={kind === 'webhook'}
      onClose={onClose}
      request={[...targetRequests(), subscribes && matcher && subscriptionRequest(matcher, name, subscribed)]}
      onSubmit={() => save().finally(() => invalidate(notificationTargets, matchers.list))}
    >
      {target ? null : (
        <div className="ry-form-grid">
          <SelectField
            {...bind('kind', 'type')}
            label={t('word.type')}
            choices={Object.entries(kindNames(t)).map(([value, label]) => ({ value, label }))}
          />
          <TextField
            id="name"
            label={t('column.name')}
            required
            value={name}
            onChange={(value) => change({ name: value })}
          />
        </div>
      )}
      <TargetFields kind={kind} draft={draft} isNew={!target} change={change} />
      {canLogIn ? (
        <>
          <a href={loginUrl} target="_blank" rel="noreferrer">
            {t('notification.oauthLogin')}
          </a>
          <TextField
            {...bind('responseUrl', 'response-url')}
            label={t('notification.responseUrl')}
            help={t('notification.responseUrlHelp')}
            mono
          />
        </>
      ) : null}
      <SelectField
        id="language"
        label={t('menu.language')}
        value={draft.language || 'en'}
        onChange={(value) => change({ language: value === 'en' ? '' : value })}
        choices={{ en: 'English', ja: '日本語' }}
      />
      <TextField
        id="comment"
        label={t('access.comment')}
        value={comment}
        onChange={(value) => change({ comment: value })}
      />
      <CheckField
        id="listens"
        label={t('notification.everything')}
        help={t('notification.everythingHelp')}
        value={isSubscribed}
        onChange={bind('subscribed').onChange}
      />
      {target ? (
        <CheckField
          id="enabled"
          label={t('access.enabled')}
          value={draft.enabled}
          onChange={(enabled) => change({ enabled })}
        />
      ) : null}
    </FormDialog>
  );
}
