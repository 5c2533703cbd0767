/**
 * Components shared by the confirm step of both wizards: the dry-run check, the start option, and the
 * equivalent command and API request.
 */
import { Spinner } from '@patternfly/react-core';
import { type ErrorBody, textsOfBody } from '@ryokan/api/error-body.ts';
import type { Method } from '@ryokan/api/method.ts';
import { useQuery } from '@tanstack/react-query';
import { useContext } from 'react';
import { api } from '../../api/session.ts';
import { CodeBlock } from '../../components/code-block.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { Advanced } from '../core/advanced.tsx';
import { CommandView } from '../core/command-view.tsx';
import { CheckField } from '../fields.tsx';
import type { GuestWizard } from './general-fields.tsx';
import type { GuestDraft, GuestModel } from './wizard-state.ts';

type Params = Readonly<Record<string, string>>;

/** The fields of the `dry-run=1` response that the UI shows. */
interface DryRun {
  readonly accepted: 0 | 1;
  readonly blocked: readonly ErrorBody[];
}

const isSecret = (method: Method, key: string): boolean => method.params.properties[key]?.secret === true;

/** Returns the parameters without secrets, so that they are safe to display and cache. */
export function withoutSecretParams(method: Method, params: Params): Params {
  return Object.fromEntries(Object.entries(params).filter(([key]) => !isSecret(method, key)));
}

/**
 * The "start after creation" checkbox. It comes last because it concerns what happens after the guest is
 * created.
 */
export function StartField({ wizard }: { wizard: GuestWizard }) {
  const t = useT();
  const { draft, change } = wizard;
  return (
    <CheckField
      id="start"
      label={t('wizard.start')}
      help={t(draft.start ? 'wizard.willStart' : 'wizard.willNotStart')}
      value={draft.start}
      onChange={(start) => change({ start })}
    />
  );
}

/** Runs the create call as a dry run and shows any errors that would block it. */
export function DryRunCheck<D extends GuestDraft, S extends string>({ model }: { model: GuestModel<D, S> }) {
  const t = useT();
  const { draft, creating, problems } = useContext(model.context);
  const { verb, path, id } = model.method;
  const params = withoutSecretParams(model.method, model.createParams(draft));
  const hasLocalErrors = Object.keys(problems).length > 0;
  const { data, error, refetch } = useQuery({
    // Serialize the parameters so that events for a guest with the same VMID do not invalidate this query.
    queryKey: ['dry-run', id, JSON.stringify(params)],
    queryFn: ({ signal }) => api.request<DryRun>(verb, path, { ...params, 'dry-run': '1' }, { signal }),
    enabled: !creating && !hasLocalErrors,
    staleTime: 0,
    gcTime: 0,
  });
  if (creating || hasLocalErrors) return null;
  if (error) return <ErrorNotice title={t('wizard.checkFailed')} error={error} onRetry={refetch} />;
  if (!data)
    return (
      <p role="status">
        <Spinner size="sm" aria-hidden /> {t('wizard.checking')}
      </p>
    );
  const { accepted, blocked } = data.data;
  if (accepted)
    return <Alert isInline isPlain variant="success" title={t('wizard.accepted')} className="ry-accepted" />;
  return (
    <Alert isInline variant="danger" title={t('wizard.blocked')}>
      <ul className="ry-id-list">
        {blocked.map((reason) => (
          <li key={reason.message}>
            {Object.entries(textsOfBody(reason).errors).map(([key, text]) => (
              <p key={key}>
                <span className="ry-id">{key}</span>: {localized(text)}
              </p>
            ))}
            {reason.errors ? null : localized(textsOfBody(reason).message ?? '')}
            {reason.code === 'forbidden' ? <p>{t('error.forbidden')}</p> : null}
          </li>
        ))}
      </ul>
    </Alert>
  );
}

/** Shows the equivalent CLI command and API request for copying. Passwords are omitted. */
export function EquivalentCommands(props: { method: Method; params: Params }) {
  const t = useT();
  const { method, params } = props;
  const { node = '', ...shown } = withoutSecretParams(method, params);
  const request = [
    `${method.verb} /api2/json${method.path.replace('{node}', node)}`,
    ...Object.entries(shown).map(([key, value]) => `${key}=${value}`),
  ].join('\n');
  return (
    <Advanced title={t('wizard.elsewhere')}>
      <CommandView requests={[{ method, params }]} />
      <CodeBlock title={t('wizard.request')} text={request} />
    </Advanced>
  );
}
