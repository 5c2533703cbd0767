/** Reads /etc/vzdump.conf, which holds this node's defaults for backups as `option: value` lines. */
import { type BackupOptions, backupOptions, isBackupFlag } from '@ryokan/api/schema/backup-options.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { validate } from '@ryokan/api/validate.ts';
import { normalizeBoolean } from '../../config-store/documents/file-text.ts';
import { readTextIfPresent } from '../../host/files.ts';
import { finding, type HealthCheck, textNumber } from '../../host/health-check.ts';
import { systemFile } from '../../host/system-files.ts';
import { splitWords } from '../../util/text/split-words.ts';

export interface NodeDefaults {
  readonly options: BackupOptions;
  /** One message for each line that has no effect. */
  readonly problems: readonly Text[];
}

/** Options that only a request or job can set. Proxmox VE also ignores the selection of guests in this file. */
const requestOnly: ReadonlySet<string> = new Set([
  ...['vmid', 'all', 'pool', 'tags', 'exclude', 'node'],
  ...['boot-test', 'test-only', 'copy-to'],
]);

const schema = Type.Object(backupOptions);

/** Throws if the file exists but cannot be read. */
export const readNodeDefaults = (): NodeDefaults =>
  parseNodeDefaults(readTextIfPresent(systemFile('vzdump.conf')) ?? '');

export function parseNodeDefaults(text: string): NodeDefaults {
  let options: BackupOptions = {};
  const problems: Text[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(?:#|$)/.test(line)) continue;
    const parsed = parseLine(line.trim());
    if ('reason' in parsed) {
      problems.push(
        msg`[backup.defaultsLine] /etc/vzdump.conf line ${index + 1} has no effect: ${parsed.reason}`,
      );
      continue;
    }
    options = { ...options, ...parsed, ...joinedExcludes(options, parsed) };
  }
  return { options, problems };
}

/** `#recycle` is a valid pattern, so such a word starts a comment only if a plain word follows. */
const startsComment = (word: string, index: number, words: readonly string[]): boolean =>
  word === '#' || (word.startsWith('#') && /^\p{L}+$/u.test(words[index + 1] ?? ''));

function parseLine(line: string): BackupOptions | { readonly reason: AnyText } {
  const [, key, rest = ''] = /^([\w-]+):(.*)$/.exec(line) ?? [];
  if (key === undefined) return { reason: msg`[backup.defaultsSyntax] write it as 'option: value'` };
  if (requestOnly.has(key))
    return { reason: msg`[backup.defaultsRequestOnly] '${key}' can only be set for a backup or a job` };
  const text = rest.trim();
  const value = key === 'exclude-path' ? splitWords(text) : isBackupFlag(key) ? normalizeBoolean(text) : text;
  if (value === undefined) return { reason: msg`[backup.unclosedQuote] a quote is not closed` };
  // Each word of the comment would be a pattern that excludes files of that name in every folder.
  if (Array.isArray(value) && value.some(startsComment))
    return { reason: msg`[config.trailingComment] a comment must be on a line of its own` };
  // Some options require a storage, which may come from another line or from the request.
  const { value: valid, errors } = validate(schema, { storage: 'local', [key]: value });
  if (errors) return { reason: msg`[backup.invalidOption] ${key}: ${errors[key] ?? ''}` };
  return { [key]: valid[key as keyof BackupOptions] };
}

export function joinedExcludes(...sources: readonly BackupOptions[]): BackupOptions {
  const patterns = sources.flatMap((options) => options['exclude-path'] ?? []);
  return patterns.length > 0 ? { 'exclude-path': patterns } : {};
}

/** The options of one run: those of its request, completed by the node's defaults. */
export type RunOptions = BackupOptions & {
  readonly 'job-id'?: string | undefined;
  /** See guest-job.ts. */
  readonly 'like-job'?: boolean | undefined;
  /** The job whose kind of backup and space reserve apply. The backup does not become one of that job. */
  readonly followedJob?: string | undefined;
  /** The offline storage that `storage` stands in for. Its encryption applies. */
  readonly offlineStorage?: string | undefined;
  /** FIFO that receives the archive instead of a storage. */
  readonly pipe?: string | undefined;
  /** Applies if neither the request nor the storage sets a retention. */
  readonly fallbackRetention?: string | undefined;
  /** Recorded in place of a job ID, so that later manual backups do not prune this one. */
  readonly series?: string | undefined;
};

export const nodeDefaultsCheck: HealthCheck = {
  id: 'vzdump-conf',
  run: () =>
    readNodeDefaults().problems.map((text) =>
      finding(`vzdump-conf-${textNumber(text)}`, 'warning', text, {
        remedy: msg`[health.fileRemedy] Edit ${systemFile('vzdump.conf')}.`,
      }),
    ),
};

/** Returns no defaults if their file is unreadable, because that may be the failure to report. */
export function readableDefaults(): BackupOptions {
  try {
    return readNodeDefaults().options;
  } catch {
    return {};
  }
}
