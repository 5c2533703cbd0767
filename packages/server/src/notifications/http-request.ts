/** Builds the HTTP request of a webhook or Gotify target, in the formats of Proxmox VE. */
import { ParameterError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Section, sectionValue, sectionValues } from '../config-store/documents/section-document.ts';
import type { NotificationEvent, Severity } from './match.ts';
import { renderTemplate } from './template.ts';
import { codeBlock } from './template-helpers.ts';

export interface TargetRequest {
  readonly url: string;
  readonly method: 'GET' | 'POST' | 'PUT';
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export const isHttpTarget = ({ type }: Section): boolean => type === 'webhook' || type === 'gotify';

/** Throws a ParameterError that names the option at fault. The error never quotes a secret. */
export function requestOf(target: Section, secrets: Section, event: NotificationEvent): TargetRequest {
  return target.type === 'gotify'
    ? gotifyRequest(target, secrets, event)
    : webhookRequest(target, secrets, event);
}

const gotifyPriorities: Readonly<Record<Severity, number>> = {
  info: 1,
  notice: 3,
  unknown: 3,
  warning: 5,
  error: 9,
};

function gotifyRequest(target: Section, secrets: Section, event: NotificationEvent): TargetRequest {
  const url = parseHttpUrl('server', sectionValue(target, 'server') ?? '');
  url.pathname = `${url.pathname.replace(/\/$/, '')}/message`;
  const token = headerValue(sectionValue(secrets, 'token') ?? '');
  if (token === '') throw new ParameterError({ token: msg`[notification.noToken] a token is required` });
  return {
    url: url.href,
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${token}`, 'x-gotify-key': token },
    body: JSON.stringify({
      title: event.subject,
      message: codeBlock(event.text),
      priority: gotifyPriorities[event.severity],
      extras: { 'client::display': { contentType: 'text/markdown' } },
    }),
  };
}

const eventText = /\{\{[^{}]*\b(?:title|message)\b/;

/** Bodies for a webhook without one. Chat services display `text`, which is escaped so that it cannot form a link. */
const defaultJson = `{
  "text": "{{ escape (html-escape title) }}\\n{{ escape (html-escape (truncate message 3000)) }}",
  "title": {{ json title }},
  "message": {{ json message }},
  "severity": {{ json severity }},
  "timestamp": {{ timestamp }},
  "fields": {{ json fields }}
}`;
const defaultText = '{{ title }}\n\n{{ message }}';

function webhookRequest(target: Section, secrets: Section, event: NotificationEvent): TargetRequest {
  const data = {
    title: event.subject,
    message: event.text,
    severity: event.severity,
    timestamp: Math.floor(event.time / 1000),
    fields: event.fields,
    secrets: Object.fromEntries(pairsOf(secrets, 'secret')),
  };
  const render = (option: string, template: string) => {
    try {
      return renderTemplate(template, data);
    } catch (error) {
      throw new ParameterError({ [option]: textOf(error) });
    }
  };
  const method = sectionValue(target, 'method');
  const url = sectionValue(target, 'url') ?? '';
  const headers = pairsOf(target, 'header');
  const body = decodeBase64('body', sectionValue(target, 'body') ?? '');
  const templates = [url, ...headers.map(([, value]) => value)];
  const wouldSayNothing =
    method !== 'get' && body.trim() === '' && !templates.some((text) => eventText.test(text));
  const contentType = headers.find(([name]) => name.toLowerCase() === 'content-type')?.[1];
  if (wouldSayNothing && contentType === undefined) headers.push(['Content-Type', 'application/json']);
  const defaultBody = /json/i.test(contentType ?? 'json') ? defaultJson : defaultText;
  return {
    url: parseHttpUrl('url', render('url', url)).href,
    method: method === 'get' ? 'GET' : method === 'put' ? 'PUT' : 'POST',
    headers: Object.fromEntries(headers.map(([name, value]) => [name, headerValue(render('header', value))])),
    body: render('body', wouldSayNothing ? defaultBody : body),
  };
}

export function parseHttpUrl(option: string, text: string): URL {
  if (/^https?:\/\//i.test(text) && URL.canParse(text)) return new URL(text);
  throw new ParameterError({
    [option]: msg`[notification.badUrl] the value is not a valid HTTP or HTTPS URL`,
  });
}

/** Keeps a value on one line and sends it as UTF-8. Node.js writes each character of a header as one byte. */
const headerValue = (text: string): string =>
  Buffer.from(text.replace(/\p{Cc}+/gu, ' ').trim()).toString('latin1');

function decodeBase64(option: string, text: string): string {
  if (/^[A-Za-z0-9+/]*={0,2}$/.test(text) && text.length % 4 !== 1)
    return Buffer.from(text, 'base64').toString();
  throw new ParameterError({ [option]: msg`[notification.badBase64] the value is not valid base64` });
}

/** Parses `name=NAME,value=BASE64`. */
function parsePair(
  option: string,
  text: string,
): { readonly name: string; readonly value: string | undefined } {
  const fields = text.split(',');
  const field = (key: string) => fields.find((item) => item.startsWith(`${key}=`))?.slice(key.length + 1);
  const [name = '', value] = [field('name'), field('value')];
  if (!/^\w[\w.-]*$/.test(name) || fields.length !== (value === undefined ? 1 : 2)) throw pairError(option);
  return { name, value: value === undefined ? undefined : decodeBase64(option, value) };
}

const pairError = (option: string) =>
  new ParameterError({
    [option]: msg`[notification.badPair] the value must have the form name=NAME,value=BASE64`,
  });

export const formatPair = (name: string, value: string): string =>
  `name=${name},value=${Buffer.from(value).toString('base64')}`;

/** Returns the names and decoded values of a section's headers or secrets. */
export const pairsOf = (section: Section, option: 'header' | 'secret'): [string, string][] =>
  sectionValues(section, option).map((text) => {
    const { name, value } = parsePair(option, text);
    if (value === undefined) throw pairError(option);
    return [name, value];
  });

const nameIn = (text: string): string | undefined => /(?:^|,)name=([\w.-]+)/.exec(text)?.[1];

/** Returns the secrets of a webhook without their values. Does not throw on a damaged line. */
export const secretNames = (secrets: Section): string[] =>
  sectionValues(secrets, 'secret').flatMap((text) => (nameIn(text) ? [`name=${nameIn(text)}`] : []));

/** Returns the lines to store for the requested secrets. A secret without a value keeps its stored value. */
export function resolveSecrets(requested: readonly string[], stored: readonly string[]): string[] {
  const pairs = requested.map((text) => parsePair('secret', text));
  return pairs.map(({ name, value }, index) => {
    if (pairs.findIndex((other) => other.name === name) !== index)
      throw new ParameterError({
        secret: msg`[notification.secretTwice] the secret '${name}' is listed twice`,
      });
    const line = value === undefined ? stored.find((text) => nameIn(text) === name) : formatPair(name, value);
    if (line !== undefined) return line;
    throw new ParameterError({
      secret: msg`[notification.secretUnknown] the secret '${name}' has no value yet`,
    });
  });
}
