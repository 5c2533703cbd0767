/** The new and resolved findings that this node has recorded, one JSON line each. Only the last two files are kept. */
import { appendFile, readFile, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ensureDir, errorCode } from '../host/files.ts';
import type { FindingEvent, HistoryFilter } from '../host/health-reader.ts';
import { parseObject } from './results.ts';

export class FindingHistory {
  private readonly path: string;

  constructor(
    private readonly folder: string,
    private readonly maxFileBytes = 2 * 1024 ** 2,
  ) {
    this.path = join(folder, 'history.jsonl');
  }

  async add(events: readonly FindingEvent[]): Promise<void> {
    if (events.length === 0) return;
    await ensureDir(this.folder, { mode: 0o700 });
    const size = (await stat(this.path).catch(() => undefined))?.size ?? 0;
    if (size > this.maxFileBytes) await rename(this.path, `${this.path}.1`);
    // The leading line break ends a line that a crash has cut off.
    await appendFile(this.path, events.map((event) => `\n${JSON.stringify(event)}`).join(''), {
      mode: 0o600,
    });
  }

  async read(filter: HistoryFilter = {}): Promise<FindingEvent[]> {
    const { since = 0, until = Number.POSITIVE_INFINITY, subject } = filter;
    const texts = await Promise.all([`${this.path}.1`, this.path].map(readIfPresent));
    const events = texts
      .flatMap((text) => text.split('\n').filter(Boolean))
      .map((line) => parseObject<FindingEvent>(line) as FindingEvent)
      .filter(
        (event) => event.time >= since && event.time <= until && (!subject || event.subject === subject),
      );
    return newestFirst(events.reverse(), filter);
  }
}

export const newestFirst = (events: FindingEvent[], { limit = 500 }: HistoryFilter): FindingEvent[] =>
  events.sort((a, b) => b.time - a.time).slice(0, limit);

const readIfPresent = (path: string): Promise<string> =>
  readFile(path, 'utf8').catch((error: unknown) => {
    if (errorCode(error) === 'ENOENT') return '';
    throw error;
  });
