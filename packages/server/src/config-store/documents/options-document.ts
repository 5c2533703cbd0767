/**
 * Reads and writes option documents (datacenter.cfg and each node's config), which have one `key: value` per
 * line. Long text values are URL-encoded. Proxmox VE stores the description as comment lines instead.
 */
import { digestMismatch } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { keyedDigest } from '../digest.ts';
import { type ConfigStore, update } from '../store.ts';
import { decodeComment, fileLines, normalizeBoolean } from './file-text.ts';

export type Options = Readonly<Record<string, string>>;

export function readOptions(
  store: Pick<ConfigStore, 'get'>,
  path: string,
): { options: Options; digest: string } {
  const text = store.get(path)?.text ?? '';
  return { options: parseOptions(text), digest: keyedDigest(store, text) };
}

export interface OptionsChange {
  readonly set: Readonly<Record<string, string | number | boolean>>;
  /** Comma-separated names of the options to delete. */
  readonly delete?: string | undefined;
  readonly digest?: string | undefined;
}

/** Throws 'conflict' if `change.digest` does not match the current document. */
export async function changeOptions(
  store: ConfigStore,
  path: string,
  change: OptionsChange,
  author: string,
): Promise<void> {
  await update(
    store,
    path,
    (text = '') => {
      if (change.digest !== undefined && change.digest !== keyedDigest(store, text)) {
        throw digestMismatch();
      }
      const options: Record<string, string> = { ...parseOptions(text) };
      for (const [key, value] of Object.entries(change.set))
        options[key] = typeof value === 'boolean' ? (value ? '1' : '0') : String(value);
      for (const key of splitList(change.delete ?? '')) delete options[key];
      const invalid = scanOptions(text).invalidLines.map(({ text: line }) => `${line}\n`);
      return [formatOptions(options), ...invalid].join('');
    },
    { author },
  );
}

const longTexts: ReadonlySet<string> = new Set(['description', 'consent-text']);

export interface OptionsScan {
  /** Line numbers start at 1. */
  readonly entries: readonly { readonly key: string; readonly value: string; readonly line: number }[];
  readonly comments: readonly string[];
  readonly invalidLines: readonly { readonly text: string; readonly line: number }[];
}

/** Parses a document and records line numbers for error messages. Never throws. */
export function scanOptions(text: string): OptionsScan {
  const entries: OptionsScan['entries'][number][] = [];
  const invalidLines: OptionsScan['invalidLines'][number][] = [];
  const comments: string[] = [];
  for (const [index, raw] of fileLines(text).entries()) {
    const line = raw.trim();
    const [, key, value = ''] = /^([\w-]+):(.*)$/s.exec(line) ?? [];
    if (key !== undefined) entries.push({ key, value: decodeValue(key, value.trim()), line: index + 1 });
    else if (line.startsWith('#')) comments.push(decodeComment(line.slice(1)));
    else if (line !== '') invalidLines.push({ text: raw, line: index + 1 });
  }
  return { entries, comments, invalidLines };
}

function decodeValue(key: string, value: string): string {
  if (longTexts.has(key)) return decodeComment(value);
  return key === 'migration_unsecure' ? normalizeBoolean(value) : value;
}

/** If a key is repeated, its last value counts. */
function parseOptions(text: string): Options {
  const { entries, comments } = scanOptions(text);
  const options = Object.fromEntries(entries.map(({ key, value }) => [key, value]));
  if (comments.length > 0) options.description = `${comments.join('\n')}\n${options.description ?? ''}`;
  return options;
}

function formatOptions(options: Options): string {
  return Object.entries(options)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(
      ([key, value]) =>
        `${key}: ${
          longTexts.has(key)
            ? encodeURIComponent(value)
            : value
                .split('\n')
                .map((line) => line.trim())
                .join(' ')
        }\n`,
    )
    .join('');
}
