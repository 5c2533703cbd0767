/**
 * Records the API requests that arrive over HTTPS, one JSON line each, in DATA/log/access. Lines are written
 * once per second and may be lost in a crash or on a full disk. Evidence belongs in the audit log.
 */
import { appendFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ensureDir, readDirOrEmpty } from '../../host/files.ts';
import type { Logger } from '../../host/log.ts';

export interface AccessRecord {
  /** Seconds since the epoch. */
  readonly time: number;
  readonly client?: string | undefined;
  readonly user?: string | undefined;
  readonly method: string;
  readonly path: string;
  /** Path of the API method with its placeholders. Absent if the path matches no method. */
  readonly group?: string | undefined;
  /** Query parameters, without secrets. */
  readonly query?: Readonly<Record<string, unknown>> | undefined;
  readonly status?: number | undefined;
  readonly size?: number | undefined;
}

const maxFiles = 8;
const maxWaitingLines = 50_000;
const writeDelayMs = 1000;

export const accessFileName = (number: number): string => `access-${number}.jsonl`;

/** Returns the numbers of the log files, newest first. */
export const accessFileNumbers = (folder: string): number[] =>
  readDirOrEmpty(folder)
    .flatMap((name) => /^access-(\d+)\.jsonl$/.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => b - a);

export class AccessLog {
  private waiting: string[] = [];
  private timer: NodeJS.Timeout | undefined;
  private writing = Promise.resolve();
  /** The file in use. Undefined at first and after a failed write, either of which may follow a torn line. */
  private file: { number: number; size: number } | undefined;
  private hasFailed = false;

  constructor(
    readonly folder: string,
    private readonly log: Logger,
    private readonly maxFileBytes = 16 * 1024 * 1024,
  ) {}

  add(record: AccessRecord): void {
    if (this.waiting.length < maxWaitingLines) this.waiting.push(`${JSON.stringify(record)}\n`);
    this.timer ??= setTimeout(() => void this.flush(), writeDelayMs).unref();
  }

  /** Writes the waiting lines. Never rejects. */
  flush(): Promise<void> {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.writing = this.writing
      .then(() => this.write())
      .catch((error: unknown) => {
        if (!this.hasFailed) this.log.warn({ err: error }, 'the access log could not be written');
        this.hasFailed = true;
        this.file = undefined;
      });
    return this.writing;
  }

  private async write(): Promise<void> {
    if (this.waiting.length === 0) return;
    let text = this.waiting.join('');
    this.waiting = [];
    if (!this.file) {
      await ensureDir(this.folder, { mode: 0o700 });
      const [number] = accessFileNumbers(this.folder);
      this.file = { number: number ?? 1, size: number ? (await stat(this.pathOf(number))).size : 0 };
      if (this.file.size > 0) text = `\n${text}`;
    }
    if (this.file.size >= this.maxFileBytes) {
      this.file = { number: this.file.number + 1, size: 0 };
      for (const number of accessFileNumbers(this.folder).slice(maxFiles - 1)) await rm(this.pathOf(number));
    }
    await appendFile(this.pathOf(this.file.number), text, { mode: 0o600 });
    this.file.size += Buffer.byteLength(text);
    this.hasFailed = false;
  }

  private pathOf(number: number): string {
    return join(this.folder, accessFileName(number));
  }
}
