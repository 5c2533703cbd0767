import { AlertActionLink } from '@patternfly/react-core';
import { ApiError } from '@ryokan/api/client.ts';
import { textOf } from '@ryokan/api/errors.ts';
import { type Translate, useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { Alert } from './alert.tsx';

export interface ErrorText {
  /** The error message. */
  readonly text: string;
  /** Suggested fix, if the message does not include one. */
  readonly advice?: string;
}

/**
 * Formats an error for display in the UI language. Returns the server's message or its per-parameter errors,
 * and advice where available.
 */
export function describeError(error: unknown, t: Translate): ErrorText {
  if (!(error instanceof ApiError)) return { text: localized(textOf(error)) };
  const problems = Object.entries(error.texts).map(([key, text]) => `${key}: ${localized(text)}`);
  if (problems.length > 0) return { text: problems.join('\n') };
  // There is no server message, because the request got no response.
  if (error.status === 0) return { text: t('error.unavailable') };
  const advice = adviceFor(error, t);
  return { text: localized(textOf(error)), ...(advice ? { advice } : {}) };
}

function adviceFor(error: ApiError, t: Translate): string | undefined {
  switch (error.code) {
    case 'forbidden':
      return t('error.forbidden');
    case 'unauthenticated':
      return t('error.unauthenticated');
    case 'not-implemented':
      return t('error.notImplemented');
    default:
      return error.code === 'locked' ? t('error.locked') : undefined;
  }
}

/** Inline alert for a failed query or a rejected change. */
export function ErrorNotice(props: { error: unknown; title?: string; onRetry?: () => void }) {
  const t = useT();
  const { title, onRetry } = props;
  const { text, advice } = describeError(props.error, t);
  return (
    <Alert
      isInline
      variant="danger"
      title={title ?? text}
      className="ry-error-notice"
      {...(onRetry
        ? { actionLinks: <AlertActionLink onClick={onRetry}>{t('action.retry')}</AlertActionLink> }
        : {})}
    >
      {title === undefined ? null : <p className="ry-advice">{text}</p>}
      {advice ? <p className="ry-advice">{advice}</p> : null}
    </Alert>
  );
}
