/** Converts the answers of the alert setup to the options of a target. The installer checks its answers with it too. */
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { AlertType, alertsSetup } from '@ryokan/api/methods/cluster/alerts.ts';
import { msg } from '@ryokan/api/text.ts';
import { parseHttpUrl } from '../http-request.ts';
import { presetValues } from '../presets.ts';

export type AlertAnswers = Omit<ParamsOf<typeof alertsSetup>, 'target' | 'test'>;

const mailKeys = ['mailto', 'server', 'port', 'mode', 'username', 'password', 'from-address'];
const keysOf = (type: AlertType): readonly string[] =>
  type === 'smtp' ? mailKeys : type === 'ntfy' || type === 'gotify' ? ['url', 'token'] : ['url'];

function required<Value>(key: string, value: Value | undefined): Value {
  if (value) return value;
  throw new ParameterError({ [key]: msg`[notification.alertsRequired] a value is required` });
}

/** Throws a ParameterError for an answer that is missing, or that the type does not use. */
export function targetOptions({ type: chosen, language, ...answers }: AlertAnswers) {
  const type = required('type', chosen);
  const [unused] =
    Object.entries(answers).find(([key, value]) => value !== undefined && !keysOf(type).includes(key)) ?? [];
  if (unused)
    throw new ParameterError({
      [unused]: msg`[notification.alertsUnused] the type '${type}' does not use this option`,
    });
  if (type === 'smtp') {
    const { port, username } = answers;
    const recipient = required('mailto', answers.mailto?.[0]);
    const values = {
      ...answers,
      server: required('server', answers.server),
      mode: answers.mode ?? (port === undefined || port === 465 ? 'tls' : 'starttls'),
      'from-address': answers['from-address'] ?? (username?.includes('@') ? username : recipient),
    };
    return { type, name: 'email', values: { ...values, language } };
  }
  const url = required('url', answers.url?.trim());
  parseHttpUrl('url', url);
  if (type === 'gotify')
    return { type, name: type, values: { server: url, token: required('token', answers.token), language } };
  return { type: 'webhook', name: type, values: { ...presetValues(type, url, answers.token), language } };
}
