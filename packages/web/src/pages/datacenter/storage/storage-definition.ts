/**
 * Converts between a storage definition and its form state. The available options come from the API's storage
 * type metadata.
 */

import type { ResultOf } from '@ryokan/api/method.ts';
import type { storageList } from '@ryokan/api/methods/storage/storage.ts';
import { proposedRetentionText } from '@ryokan/api/retention.ts';
import {
  isFixedOption,
  newStorageContent,
  type StorageOption,
  storageOptionSchema,
  storageTypeInfo,
} from '@ryokan/api/schema/storage-types.ts';
import type { FieldValue, FieldValues } from '../../../forms/schema-field.tsx';

export type StorageDefinition = ResultOf<typeof storageList>[number] & Readonly<Record<string, unknown>>;

export interface StorageDraft {
  readonly content: readonly string[];
  readonly enabled: boolean;
  readonly values: FieldValues;
}

/** Returns true if new backups on this storage are deduplicated. */
export const deduplicates = (type: string, option: unknown): boolean =>
  type === 'pbs' || type === 's3' || Boolean(Number(option ?? 0));

/**
 * Returns the location of the storage as a single line, such as `nas.example.com:/export`, `pve/data` or
 * `/mnt/disk`.
 */
export function formatStorageLocation(definition: Readonly<Record<string, unknown>>): string {
  const first = (...options: readonly StorageOption[]) =>
    options.map((option) => definition[option]).find((value) => value !== undefined && value !== '');
  const join = (separator: string, ...parts: readonly unknown[]) =>
    parts.filter((part) => part !== undefined).join(separator);
  const server = first('server', 'site');
  if (server !== undefined) return join(':', server, first('export', 'share', 'datastore'));
  const portal = first('portal', 'portals');
  if (portal !== undefined) return join(' ', portal, first('target', 'subsysnqn'));
  return join('/', first('endpoint', 'vgname', 'pool', 'path'), first('bucket', 'thinpool'));
}

/**
 * Returns the options of a storage type in form order. Options that cannot be changed later are included only
 * for a new storage.
 */
export function formOptions(type: string, isNew: boolean): StorageOption[] {
  const facts = storageTypeInfo(type);
  const keepsBackups = facts?.content.some((content) => content === 'backup');
  const common = [...(keepsBackups ? ['prune-backups' as const] : []), 'nodes' as const];
  const all = facts ? [...facts.required, ...facts.options, ...common] : [];
  return all.filter((option) => isNew || !isFixedOption(option));
}

export const newDraft = (type: string): StorageDraft => ({
  content: newStorageContent(storageTypeInfo(type) ?? { defaultContent: [], options: [] }),
  enabled: true,
  values: {},
});

/** A storage without a retention follows /etc/vzdump.conf, so keeping all backups must be stored explicitly. */
const keepAll = 'keep-all=1';

/** Returns the values that the wizard starts with. A backup server prunes with its own jobs, and may forbid it to clients. */
export const wizardDraft = (type: string): StorageDraft => ({
  ...newDraft(type),
  values: {
    'prune-backups': type === 'pbs' ? keepAll : proposedRetentionText,
    ...(formOptions(type, true).includes('deduplicate') ? { deduplicate: true } : {}),
  },
});

/**
 * Converts a stored option to its form value. The API sends booleans as 0 and 1. If `is_mountpoint` holds a
 * path, the value counts as "yes".
 */
function fieldValue(option: StorageOption, value: unknown): FieldValue {
  if (value === undefined || value === null) return undefined;
  if (storageOptionSchema(option).type === 'boolean') return Boolean(Number(value));
  if (option === 'is_mountpoint') return /^(0|no|off|false)$/i.test(String(value)) ? undefined : 'yes';
  return typeof value === 'number' ? value : String(value);
}

export function draftOf(definition: StorageDefinition): StorageDraft {
  const options = formOptions(definition.type, false);
  const values = options.map((option) => [option, fieldValue(option, definition[option])] as const);
  return {
    content: (definition.content ?? '').split(',').filter((content) => content !== '' && content !== 'none'),
    enabled: !Number(definition.disable ?? 0),
    values: Object.fromEntries(values.filter(([, value]) => value !== undefined)),
  };
}

/**
 * Joins the selected content types in their standard order. Unknown types are appended in their original
 * order.
 */
export function contentText(type: string, chosen: readonly string[]): string {
  const standardOrder: readonly string[] = storageTypeInfo(type)?.content ?? [];
  return [
    ...standardOrder.filter((content) => chosen.includes(content)),
    ...chosen.filter((content) => !standardOrder.includes(content)),
  ].join(',');
}

/** Returns the draft as the input of `useEditForm`. An option without a value is empty, which clears it. */
export function inputOf(type: string, { content, enabled, values }: StorageDraft): Record<string, string> {
  const textOf = (value: FieldValue) => String(typeof value === 'boolean' ? Number(value) : (value ?? ''));
  const options = [...formOptions(type, false), ...Object.keys(values)];
  return {
    ...Object.fromEntries(options.map((option) => [option, textOf(values[option])])),
    content: contentText(type, content) || 'none',
    disable: enabled ? '' : '1',
  };
}

/**
 * Reverts changes to fields that are now hidden, so that the form submits only what it shows.
 * Options without a value are removed.
 */
export function withoutHiddenChanges(type: string, before: StorageDraft, after: StorageDraft): StorageDraft {
  const keyOption = deduplicates(type, after.values.deduplicate) ? [] : ['encryption-key'];
  const hidden = after.content.includes('backup')
    ? keyOption
    : ['prune-backups', 'deduplicate', 'encryption-key'];
  const values = {
    ...after.values,
    ...Object.fromEntries(hidden.map((name) => [name, before.values[name]])),
  };
  return {
    ...after,
    values: Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)),
  };
}

/** Parses the option `prune-backups`, such as `keep-last=3,keep-daily=7`. `keep-all` has no count. */
export function retentionCounts(value: FieldValue): Readonly<Record<string, string>> {
  const rules = [...String(value ?? '').matchAll(/(keep-(?!all)\w+)=([^,]*)/g)];
  return Object.fromEntries(rules.map(([, rule = '', count = '']) => [rule, count]));
}

/** Returns `prune-backups` with one count changed. */
export function withRetentionCount(value: FieldValue, rule: string, count: string): string {
  const rules = Object.entries({ ...retentionCounts(value), [rule]: count }).filter(
    ([, text]) => text !== '',
  );
  return rules.map((entry) => entry.join('=')).join(',') || keepAll;
}
