/**
 * Reads and writes `notifications.cfg`, which holds targets (`smtp: office`, `sendmail: mail-to-root`) and
 * matchers in the Proxmox VE format. List-valued keys have one line per value. Passwords are stored in
 * `priv/notifications.cfg` under the same section headers.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  changeSections,
  parseSections,
  type Section,
  sectionValue,
} from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';

export const notificationsCfg = 'notifications.cfg';
export const notificationSecrets = 'priv/notifications.cfg';

export const targetTypes = ['sendmail', 'smtp'] as const;
export type TargetType = (typeof targetTypes)[number];

/** Built-in target and matcher, which exist even without a config file. */
const builtins: readonly Section[] = [
  {
    type: 'sendmail',
    id: 'mail-to-root',
    lines: [
      ['comment', 'Email to root@pam'],
      ['mailto-user', 'root@pam'],
    ],
  },
  {
    type: 'matcher',
    id: 'default-matcher',
    lines: [
      ['comment', 'Everything to mail-to-root'],
      ['mode', 'all'],
      ['target', 'mail-to-root'],
    ],
  },
];

export type Origin = 'user-created' | 'builtin' | 'modified-builtin';

const isSame = (section: Section, other: Section) => section.type === other.type && section.id === other.id;

export function originOf(section: Section): Origin {
  const builtin = builtins.find((candidate) => isSame(candidate, section));
  if (!builtin) return 'user-created';
  const text = ({ lines }: Section) => JSON.stringify([...lines].sort());
  return text(builtin) === text(section) ? 'builtin' : 'modified-builtin';
}

/**
 * Returns the sections of the given type, or all sections if `type` is omitted. Includes the built-in
 * sections.
 */
export function notificationSections(store: ConfigStore, type?: string): Section[] {
  return withBuiltins(parseSections(store.get(notificationsCfg)?.text ?? '')).filter(
    (section) => type === undefined || section.type === type,
  );
}

const withBuiltins = (sections: readonly Section[]): Section[] => [
  ...sections,
  ...builtins.filter((builtin) => !sections.some((other) => isSame(builtin, other))),
];

/**
 * Returns the section with the given ID. If `type` is undefined, looks for a target of any type. Throws
 * RyokanError 'not-found' if there is no match.
 */
export function requireSection(store: ConfigStore, type: string | undefined, id: string): Section {
  const found = notificationSections(store, type).find(
    (section) => section.id === id && (type !== undefined || section.type !== 'matcher'),
  );
  if (found) return found;
  throw new RyokanError(
    'not-found',
    msg('notification.missing')`the notification target or matcher '${id}' does not exist`,
  );
}

export function passwordOf(store: ConfigStore, { type, id }: Section): string | undefined {
  const sections = parseSections(store.get(notificationSecrets)?.text ?? '');
  const secret = sections.find((section) => section.type === type && section.id === id);
  return secret && sectionValue(secret, 'password');
}

/** Replaces a section with the result of `edit`, or removes the section if `edit` returns undefined. */
export async function writeSection(
  store: ConfigStore,
  { type, id }: Pick<Section, 'type' | 'id'>,
  author: string,
  edit: (current: Section | undefined) => Section | undefined,
  digest?: string,
): Promise<void> {
  await changeSections(store, notificationsCfg, { author, digest }, (sections) => {
    const current = withBuiltins(sections).find(
      (candidate) => candidate.type === type && candidate.id === id,
    );
    const section = edit(current);
    return [
      ...sections.filter((existing) => existing.type !== type || existing.id !== id),
      ...(section && originOf(section) !== 'builtin' ? [section] : []),
    ];
  });
}

/** Stores the password of a target, or removes it if `password` is undefined. */
export async function writePassword(
  store: ConfigStore,
  { type, id }: Pick<Section, 'type' | 'id'>,
  author: string,
  password: string | undefined,
): Promise<void> {
  if (password === undefined && store.get(notificationSecrets) === undefined) return;
  await changeSections(store, notificationSecrets, { author }, (sections) => [
    ...sections.filter((section) => section.type !== type || section.id !== id),
    ...(password === undefined
      ? []
      : [{ ...(type === undefined ? {} : { type }), id, lines: [['password', password] as const] }]),
  ]);
}
