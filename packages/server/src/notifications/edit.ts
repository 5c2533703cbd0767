/** Creates, changes and removes notification targets and matchers. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { withValues } from '../config-store/documents/section-document.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { notificationSections, requireSection, writePassword, writeSection } from './config.ts';
import { parseFieldRule, parseTimes, severities } from './match.ts';

export type Values = Readonly<Record<string, unknown>>;

export async function createSection(
  store: ConfigStore,
  type: string,
  name: string,
  values: Values,
  author: string,
): Promise<void> {
  const isTaken = notificationSections(store).some(
    (section) => section.id === name && (section.type === 'matcher') === (type === 'matcher'),
  );
  if (isTaken) throw new ParameterError({ name: msg('notification.exists')`'${name}' already exists` });
  await write(store, type, name, values, author);
}

interface SectionChange {
  readonly values: Values;
  readonly removed: readonly string[];
  readonly digest: string | undefined;
}

export async function updateSection(
  store: ConfigStore,
  type: string,
  name: string,
  { values, removed, digest }: SectionChange,
  author: string,
): Promise<void> {
  requireSection(store, type, name);
  const without = Object.fromEntries(removed.map((key) => [key, undefined]));
  await write(store, type, name, { ...without, ...values }, author, digest);
}

export async function removeSection(
  store: ConfigStore,
  type: string,
  name: string,
  author: string,
): Promise<void> {
  const section = requireSection(store, type, name);
  await writeSection(store, section, author, () => undefined);
  await writePassword(store, section, author, undefined);
}

async function write(
  store: ConfigStore,
  type: string,
  id: string,
  values: Values,
  author: string,
  digest?: string,
) {
  const { password, ...rest } = values as Values & { readonly password?: string };
  assertValidMatchRules(rest);
  await writeSection(
    store,
    { type, id },
    author,
    (present) => withValues(present ?? { type, id, lines: [] }, linesOf(rest)),
    digest,
  );
  if (Object.hasOwn(values, 'password')) await writePassword(store, { type, id }, author, password);
}

/** Converts values to config lines. An array produces one line per element. */
function linesOf(values: Values): Record<string, string[] | undefined> {
  const text = (value: unknown) => (typeof value === 'boolean' ? (value ? '1' : '0') : String(value));
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [
      key,
      value === undefined ? undefined : Array.isArray(value) ? value.map(text) : [text(value)],
    ]),
  );
}

/** Rejects match rules that could never match. The error includes an example of a valid rule. */
function assertValidMatchRules(values: Values): void {
  const each = (key: string, isValid: (text: string) => boolean, example: string) => {
    const wrong = ((values[key] as readonly string[] | undefined) ?? []).find((text) => !isValid(text));
    if (wrong === undefined) return;
    throw new ParameterError({
      [key]: msg('notification.badRule')`'${wrong}' is not a valid rule. Example: ${example}`,
    });
  };
  const known: readonly string[] = severities;
  each(
    'match-severity',
    (text) => text.split(/[,;\s]+/).every((severity) => known.includes(severity)),
    'warning,error',
  );
  each('match-field', (text) => parseFieldRule(text) !== undefined, 'exact:type=vzdump');
  each('match-calendar', (text) => parseTimes(text) !== undefined, 'mon..fri 9:00-17:00');
}
