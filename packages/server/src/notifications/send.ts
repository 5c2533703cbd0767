/** Sends an event to a target of any type. */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, joinTexts, msg, Text } from '@ryokan/api/text.ts';
import escapeStringRegexp from 'escape-string-regexp';
import { datacenterOption } from '../config-store/documents/datacenter-options.ts';
import { type Section, sectionValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { egressRequest } from '../host/net/egress-request.ts';
import { reachOf, secretsOf } from './config.ts';
import { DeliveryError, type Failure } from './delivery-error.ts';
import { emailProblem, sendEmail } from './email.ts';
import { isHttpTarget, pairsOf, requestOf } from './http-request.ts';
import type { NotificationEvent } from './match.ts';
import { jsonEscape, truncate, urlEncode } from './template-helpers.ts';
import { applyTemplates } from './templates/message-templates.ts';
import { japaneseCatalog, translateEvent, wantsJapanese } from './templates/translation.ts';
import { wording } from './templates/wording.ts';

export const testEvent = (target: string, node: string): NotificationEvent => ({
  severity: 'info',
  time: Date.now(),
  fields: { type: 'test', hostname: node },
  ...wording(msg`[notice.test] Test notification`, [
    msg`[notice.testBody] This is a test of the notification target '${target}', sent by node '${node}'.`,
  ]),
});

/** Rejects with a DeliveryError. `recipients` replaces the addresses of an email target. */
export async function sendEvent(
  store: ConfigStore,
  target: Section,
  original: NotificationEvent,
  recipients?: readonly string[],
): Promise<void> {
  // English is better than no notification. The outbox logs why the messages cannot be loaded.
  const translated = wantsJapanese(target)
    ? translateEvent(original, await japaneseCatalog().catch(() => ({})))
    : original;
  const event = applyTemplates(store, translated, target.id);
  if (isHttpTarget(target)) return sendHttp(store, target, event);
  if (target.type === 'smtp' || target.type === 'sendmail')
    return sendEmail(store, target, event, recipients);
  throw new DeliveryError(unknownType(target), { isPermanent: true });
}

/** Returns the reason why this node cannot use the target, if that is known without contacting a server. */
export function targetProblem(store: ConfigStore, target: Section): Text | undefined {
  if (target.type === 'smtp' || target.type === 'sendmail') return emailProblem(store, target);
  if (!isHttpTarget(target)) return unknownType(target);
  try {
    requestOf(target, secretsOf(store, target), testEvent(target.id, 'node'));
    return undefined;
  } catch (error) {
    return invalidTarget(target, error);
  }
}

const unknownType = ({ id, type = '' }: Section) =>
  msg`[notification.unknownType] the target '${id}' has the type '${type}', which this version does not support`;

function invalidTarget({ id }: Section, error: unknown): Text {
  const problems = error instanceof ParameterError ? Object.entries(error.texts).flat() : [textOf(error)];
  return msg`[notification.invalidTarget] the target '${id}' is misconfigured: ${joinTexts(problems, ': ')}`;
}

/** Statuses below 500 that invite another attempt: Request Timeout, Too Early and Too Many Requests. */
const temporaryStatuses: readonly number[] = [408, 425, 429];

async function sendHttp(store: ConfigStore, target: Section, event: NotificationEvent): Promise<void> {
  const secrets = secretsOf(store, target);
  let request: ReturnType<typeof requestOf>;
  try {
    request = requestOf(target, secrets, event);
  } catch (error) {
    throw new DeliveryError(invalidTarget(target, error), { isPermanent: true });
  }
  const mask = masker([
    ...pairsOf(secrets, 'secret').map(([, value]) => value),
    ...sectionValues(secrets, 'token'),
  ]);
  const failed = (reason: AnyText, failure: Failure) =>
    new DeliveryError(
      msg`[notification.requestFailed] failed to notify '${target.id}': ${maskText(reason, mask)}`,
      failure,
    );
  const reach = reachOf(target);
  const proxy = datacenterOption(store, 'http_proxy');
  const response = await egressRequest(request.url, { ...request, reach, proxy }).catch((error: unknown) => {
    throw failed(textOf(error), { isPermanent: error instanceof RyokanError && error.code === 'forbidden' });
  });
  const { status, headers } = response;
  if (status >= 200 && status < 300) return;
  // A user with a restricted egress policy must not be able to read other servers through error messages.
  const detail =
    reach === 'any'
      ? truncate(
          mask(response.body)
            .replace(/[\s\p{Cc}]+/gu, ' ')
            .trim(),
          200,
        )
      : '';
  const summary = detail === '' ? String(status) : `${status} (${detail})`;
  throw failed(msg`[notification.httpStatus] the server responded with status ${summary}`, {
    isPermanent: status < 500 && !temporaryStatuses.includes(status),
    retryAfterMs: Number(headers['retry-after']) * 1000 || undefined,
  });
}

/** Returns a function that hides the secrets, their usual encodings, and the longer parts of a secret path. */
function masker(secrets: readonly string[]): (text: string) => string {
  const parts = secrets.flatMap((secret) => [
    secret,
    ...secret.split(/[/?&=\s]/).filter(({ length }) => length >= 8),
  ]);
  const forms = parts
    .flatMap((part) => [
      part,
      urlEncode(part),
      encodeURIComponent(part),
      encodeURI(part),
      jsonEscape(part),
      Buffer.from(part).toString('base64'),
    ])
    .filter((form) => form !== '')
    .sort((a, b) => b.length - a.length)
    .map(escapeStringRegexp);
  // One pass, so that a short secret is not found again in the replacement.
  return (text) => (forms.length === 0 ? text : text.replace(new RegExp(forms.join('|'), 'gi'), '<masked>'));
}

function maskText(text: AnyText, mask: (text: string) => string): AnyText {
  if (typeof text === 'string') return mask(text);
  const values = text.values.map((value) => (typeof value === 'number' ? value : maskText(value, mask)));
  return new Text(text.id, mask(text.text), values);
}
