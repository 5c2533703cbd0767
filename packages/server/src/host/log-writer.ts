/**
 * Writes log lines to a file descriptor without throwing or blocking. A full disk or a stalled journal causes
 * lost lines but never stops the process. The number of lost lines is logged as soon as writes succeed again.
 */
import { fstatSync, write, writeSync } from 'node:fs';
import { errorCode } from './files.ts';

export interface LogWriter {
  /** Writes a complete line, which must include its newline. */
  write(line: string): void;
}

/**
 * Maximum number of bytes buffered for a slow reader such as a pipe or the journal. Further lines are counted
 * as lost.
 */
const maxBufferedBytes = 1024 * 1024;
/** Delay before retrying a write to a full pipe, in ms. */
const retryDelayMs = 100;
/** A write that is pending for longer than this (ms) indicates a stalled reader. */
const stalledAfterMs = 500;
/** Time in ms that an in-flight write gets to complete at process exit. */
const exitGraceMs = 150;

/**
 * Creates a log writer. Use only one per file descriptor and process, because two would interleave their
 * output.
 */
export function createLogWriter(fd: number): LogWriter {
  // Write regular files synchronously. Such a write returns immediately, even on a full disk, and survives a
  // crash of the process.
  return isRegularFile(fd) ? new FileWriter(fd) : new PipeWriter(fd);
}

function isRegularFile(fd: number): boolean {
  try {
    return fstatSync(fd).isFile();
  } catch {
    return false;
  }
}

const lostLine = (lost: number): string =>
  `${JSON.stringify({ level: 40, time: new Date().toISOString(), msg: 'log lines were lost: the log could not be written', lost })}\n`;

class FileWriter implements LogWriter {
  #lost = 0;
  /** True if a full disk truncated the last write, so the next write must start with a newline. */
  #torn = false;

  constructor(private readonly fd: number) {}

  write(line: string): void {
    const bytes = Buffer.from(
      `${this.#torn ? '\n' : ''}${this.#lost > 0 ? lostLine(this.#lost) : ''}${line}`,
    );
    let written = 0;
    try {
      while (written < bytes.length) written += writeSync(this.fd, bytes, written);
      this.#lost = 0;
      this.#torn = false;
    } catch {
      this.#lost++;
      this.#torn ||= written > 0;
    }
  }
}

class PipeWriter implements LogWriter {
  #waiting: Buffer[] = [];
  #size = 0;
  #lost = 0;
  #busy = false;
  /** Start time of the in-flight write. */
  #since = 0;

  constructor(private readonly fd: number) {
    process.once('exit', () => this.#writeRest());
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#size + bytes.length > maxBufferedBytes) {
      this.#lost++;
      return;
    }
    this.#waiting.push(bytes);
    this.#size += bytes.length;
    if (!this.#busy) this.#send(this.#take());
  }

  #take(): Buffer {
    const batch = Buffer.concat(this.#waiting);
    this.#waiting = [];
    this.#size = 0;
    return batch;
  }

  #send(bytes: Buffer): void {
    this.#busy = true;
    this.#since = performance.now();
    write(this.fd, bytes, 0, bytes.length, null, (error, written) => {
      const rest = error ? bytes : bytes.subarray(written);
      if (error && errorCode(error) === 'EAGAIN') setTimeout(() => this.#send(rest), retryDelayMs).unref();
      else if (error) this.#next(countLines(rest));
      else if (rest.length > 0) this.#send(rest);
      else this.#next(0);
    });
  }

  #next(lost: number): void {
    this.#busy = false;
    this.#lost += lost;
    if (this.#waiting.length === 0) return;
    if (this.#lost > 0) this.#waiting.unshift(Buffer.from(lostLine(this.#lost)));
    this.#lost = 0;
    this.#send(this.#take());
  }

  /**
   * Flushes buffered lines at exit. Skipped if the reader is stalled, because the process would then hang
   * forever.
   */
  #writeRest(): void {
    if (this.#size === 0 || (this.#busy && performance.now() - this.#since > stalledAfterMs)) return;
    // An earlier write is still running on a pool thread. Its completion cannot be observed here, so sleep
    // briefly to keep the lines in order.
    if (this.#busy) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, exitGraceMs);
    try {
      writeSync(this.fd, this.#take());
    } catch {
      // There is nowhere left to report the error.
    }
  }
}

function countLines(bytes: Buffer): number {
  let lines = 0;
  for (const byte of bytes) if (byte === 10) lines++;
  return lines;
}
