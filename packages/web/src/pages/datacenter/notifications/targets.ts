/** Notification targets as the API returns them, and their conversion to and from the form. */
import type { ResultOf } from '@ryokan/api/method.ts';
import { type WebhookPreset, webhookPresets } from '@ryokan/api/methods/cluster/notification-extensions.ts';
import {
  gotifyTargets,
  type notificationTargets,
  sendmailTargets,
  smtpTargets,
  type TargetType,
  webhookTargets,
} from '@ryokan/api/methods/cluster/notifications.ts';
import type { Translate } from '../../../i18n/index.ts';
import { fromBase64, toBase64 } from '../../../util/base64.ts';

export type Target = ResultOf<typeof notificationTargets>[number];
export type TargetKind = TargetType | WebhookPreset;
/** A target or matcher. The types of the responses declare only the options that all of them have. */
export type Options = Readonly<Record<string, unknown>>;

export const targetMethods = {
  sendmail: sendmailTargets,
  smtp: smtpTargets,
  gotify: gotifyTargets,
  webhook: webhookTargets,
};

export const listIn = (options: object, key: string): readonly string[] =>
  ((options as Options)[key] as readonly string[] | undefined) ?? [];

export const targetsOf = (matcher: object): readonly string[] => listIn(matcher, 'target');

export const isPreset = (kind: TargetKind): kind is WebhookPreset =>
  webhookPresets.some((preset) => preset === kind);

export const kindNames = (t: Translate): Readonly<Record<TargetKind, string>> => ({
  smtp: t('notification.smtp'),
  slack: 'Slack',
  teams: 'Microsoft Teams',
  discord: 'Discord',
  ntfy: 'ntfy',
  gotify: 'Gotify',
  webhook: 'Webhook',
  sendmail: t('notification.sendmail'),
});

/** A header or secret. A stored secret has an empty value until the user replaces it. */
export interface Pair {
  readonly name: string;
  readonly value: string;
}

const textKeys = [
  ...(['name', 'comment', 'server', 'mode', 'port', 'username', 'password', 'from-address'] as const),
  ...(['mailto', 'mailto-user', 'url', 'method', 'body', 'token', 'language'] as const),
  ...(['auth-method', 'oauth2-client-id', 'oauth2-client-secret', 'oauth2-tenant-id'] as const),
];
export type TextKey = (typeof textKeys)[number];

export type TargetDraft = Readonly<Record<TextKey, string>> & {
  readonly header: readonly Pair[];
  readonly secret: readonly Pair[];
  readonly enabled: boolean;
};

const parsePair = (text: string): Pair => ({
  name: /(?:^|,)name=([^,]*)/.exec(text)?.[1] ?? '',
  value: fromBase64(/(?:^|,)value=([^,]*)/.exec(text)?.[1] ?? ''),
});

export const usesOAuth = (draft: TargetDraft): boolean => draft['auth-method'].endsWith('-oauth2');

export function draftOf(stored: Options): TargetDraft {
  const text = (key: string) => [stored[key] ?? ''].flat().join(', ');
  return {
    ...(Object.fromEntries(textKeys.map((key) => [key, text(key)])) as Record<TextKey, string>),
    mode: text('mode') || 'tls',
    method: text('method') || 'post',
    body: fromBase64(text('body')),
    header: listIn(stored, 'header').map(parsePair),
    secret: listIn(stored, 'secret').map(parsePair),
    enabled: !stored.disable,
  };
}

/** Returns the options of a target. An empty string or list stands for an option that is not set. */
export function optionsOf(type: TargetType, draft: TargetDraft): Options {
  const { server, mode, port, username, password, url, method, token } = draft;
  const list = (text: string) => text.split(/[,;\s]+/).filter(Boolean);
  const named = (pairs: readonly Pair[]) => pairs.filter(({ name, value }) => name + value !== '');
  const pair = ({ name, value }: Pair) => `name=${name.trim()},value=${toBase64(value)}`;
  const email = {
    mailto: list(draft.mailto),
    'mailto-user': list(draft['mailto-user']),
    'from-address': draft['from-address'],
  };
  const isOAuth = usesOAuth(draft);
  const login = {
    password: isOAuth ? '' : password,
    'auth-method': draft['auth-method'],
    'oauth2-client-id': isOAuth ? draft['oauth2-client-id'] : '',
    'oauth2-client-secret': isOAuth ? draft['oauth2-client-secret'] : '',
    'oauth2-tenant-id': draft['auth-method'] === 'microsoft-oauth2' ? draft['oauth2-tenant-id'] : '',
  };
  const own = {
    sendmail: email,
    smtp: { ...email, server, mode, port: port && Number(port), username, ...login },
    gotify: { server, token },
    webhook: {
      url,
      method,
      body: toBase64(draft.body),
      header: named(draft.header).map(pair),
      secret: named(draft.secret).map((secret) =>
        secret.value === '' ? `name=${secret.name}` : pair(secret),
      ),
    },
  };
  return {
    ...own[type],
    comment: draft.comment,
    language: draft.language,
    disable: draft.enabled ? '' : true,
  };
}

export function isComplete(kind: TargetKind, draft: TargetDraft, isNew: boolean): boolean {
  const hasRecipient = draft.mailto + draft['mailto-user'] !== '';
  if (draft.name === '') return false;
  if (kind === 'sendmail') return hasRecipient;
  if (kind === 'smtp') return hasRecipient && draft.server !== '' && draft['from-address'] !== '';
  return kind === 'gotify' ? draft.server !== '' && (!isNew || draft.token !== '') : draft.url !== '';
}
