/**
 * Decides which tags a caller may add to or remove from guests, based on the `user-tag-access` and
 * `registered-tags` options.
 */

import { tagAccessFields } from '@ryokan/api/schema/cluster-options.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { parseGuestPath } from '../guest-store.ts';
import { parseConfigFile } from './config-file.ts';

export interface TagRules {
  /** Tags that only datacenter administrators may add or remove. */
  readonly registered: ReadonlySet<string>;
  /** Tags that all other users may add or remove. Undefined means any tag. */
  readonly allowed: ReadonlySet<string> | undefined;
}

export function tagRules(store: ConfigStore): TagRules {
  const registered = new Set(splitTags(datacenterOption(store, 'registered-tags')));
  const text = datacenterOption(store, 'user-tag-access') ?? '';
  const { 'user-allow': mode = 'free', 'user-allow-list': list } = parsePropertyString(tagAccessFields, text);
  if (mode === 'free') return { registered, allowed: undefined };
  if (mode === 'none') return { registered, allowed: new Set() };
  const listed = splitTags(list);
  return { registered, allowed: new Set(mode === 'list' ? listed : [...listed, ...tagsInUse(store)]) };
}

/** Returns the added or removed tags that the caller is not allowed to change. */
export function forbiddenTags(
  { registered, allowed }: TagRules,
  before: string | undefined,
  after: string | undefined,
): string[] {
  const [old, now] = [new Set(splitTags(before)), new Set(splitTags(after))];
  const touched = [...now].filter((tag) => !old.has(tag)).concat([...old].filter((tag) => !now.has(tag)));
  return touched.filter((tag) => registered.has(tag) || (allowed !== undefined && !allowed.has(tag)));
}

/**
 * Returns the tags to suggest to a caller. These are the registered tags and the allowed tags. If any tag is
 * allowed, the tags in use take the place of the allowed tags.
 */
export function knownTags(store: ConfigStore): string[] {
  const { registered, allowed } = tagRules(store);
  return [...new Set([...registered, ...(allowed ?? tagsInUse(store))])].sort();
}

function tagsInUse(store: ConfigStore): string[] {
  return store.list('nodes/').flatMap(({ path, text }) => {
    if (!parseGuestPath(path) || !text.includes('tags:')) return [];
    try {
      return splitTags(parseConfigFile(text, path).properties.tags);
    } catch {
      // Skip a config that cannot be parsed.
      return [];
    }
  });
}

const splitTags = (text: string | undefined): string[] => splitList(text ?? '');
