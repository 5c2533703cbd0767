/**
 * Reads and writes `notifications.cfg`, which holds targets (`smtp: office`, `sendmail: mail-to-root`) and
 * matchers in the Proxmox VE format. List-valued keys have one line per value. Secrets are stored in
 * `priv/notifications.cfg` under the same section headers.
 */
import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { keyedDigest } from '../config-store/digest.ts';
import {
  formatSections,
  parseSections,
  type Section,
  sectionValue,
} from '../config-store/documents/section-document.ts';
import { type ConfigStore, update } from '../config-store/store.ts';
import type { EgressPolicy } from '../host/net/egress-policy.ts';

export const notificationsCfg = catalog.notifications.path();
export const notificationSecrets = catalog.notificationSecrets.path();

export const defaultMatcher = 'default-matcher';
export const defaultTarget = 'mail-to-root';

/** Built-in target and matcher, which exist even without a config file. */
const builtins: readonly Section[] = [
  {
    type: 'sendmail',
    id: defaultTarget,
    lines: [
      ['comment', 'Email to root@pam'],
      ['mailto-user', 'root@pam'],
    ],
  },
  {
    type: 'matcher',
    id: defaultMatcher,
    lines: [
      ['comment', 'Everything to mail-to-root'],
      ['mode', 'all'],
      ['target', defaultTarget],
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
    msg`[notification.missing] the notification target or matcher '${id}' does not exist`,
  );
}

export const isEnabled = (section: Section): boolean => sectionValue(section, 'disable') !== '1';

/** Returns the private part of a target, which has no lines if the target has no secrets. */
export function secretsOf(store: ConfigStore, target: Section): Section {
  const sections = parseSections(store.get(notificationSecrets)?.text ?? '');
  return sections.find((section) => isSame(section, target)) ?? { ...target, lines: [] };
}

/**
 * Ryokan-specific key with the egress policy of the user who last changed the target's request. It is enforced
 * on every delivery, because DNS may resolve the name differently by then.
 */
export const reachKey = 'url-reach';

export function reachOf(target: Section): EgressPolicy {
  const reach = sectionValue(target, reachKey);
  return reach === undefined || reach === 'any' ? 'any' : reach === 'network' ? 'network' : 'public';
}

export interface SectionsEdit {
  /** New versions of sections. Omit the subject of the edit to remove it. */
  readonly sections: readonly Section[];
  /** The lines of the subject's private part. */
  readonly secrets: Section['lines'];
}

/**
 * Changes a section and its secrets in one transaction. `edit` receives all sections, including the built-in
 * ones, and runs again after a concurrent change.
 */
export async function editSections(
  store: ConfigStore,
  subject: Section,
  { author, digest }: { readonly author: string; readonly digest?: string | undefined },
  edit: (sections: readonly Section[]) => SectionsEdit,
): Promise<void> {
  let secrets: Section['lines'] = [];
  const editText = (text = '') => {
    if (digest !== undefined && digest !== keyedDigest(store, text)) throw digestMismatch();
    const stored = parseSections(text);
    const result = edit(withBuiltins(stored));
    secrets = result.secrets;
    const replaced = [subject, ...result.sections];
    const kept = stored.filter((section) => !replaced.some((other) => isSame(section, other)));
    const changed = result.sections.filter((section) => originOf(section) !== 'builtin');
    return formatSections([...kept, ...changed], text);
  };
  const relatedWrites = () => {
    if (JSON.stringify(secrets) === JSON.stringify(secretsOf(store, subject).lines)) return [];
    const text = store.get(notificationSecrets)?.text ?? '';
    const others = parseSections(text).filter((section) => !isSame(section, subject));
    const own = secrets.length === 0 ? [] : [{ ...subject, lines: secrets }];
    return [{ path: notificationSecrets, text: formatSections([...others, ...own], text) }];
  };
  await update(store, notificationsCfg, editText, { author, relatedWrites });
}
