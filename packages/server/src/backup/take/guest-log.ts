/**
 * The backup log of a single guest. Lines are appended to `qemu-100.log` or `lxc-101.log` during the backup,
 * and the next backup replaces the file. At the end, a copy is stored next to the backup.
 */

import { appendFileSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import { ownsMachine } from '../../host/node-settings.ts';
import type { DataPaths } from '../../host/paths.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { logTime } from '../core/monitored-lines.ts';

const defaultFolder = '/var/log/vzdump';

/**
 * Returns the directory for guest logs. A node that shares its machine with other nodes uses its own log
 * directory.
 */
export const guestLogFolder = (paths: DataPaths): string =>
  ownsMachine(paths) ? defaultFolder : join(paths.log, 'vzdump');

export class GuestLog {
  readonly path: string;
  private readonly lines: string[] = [];

  constructor(folder: string, type: GuestType, vmid: number) {
    this.path = join(folder, `${type}-${vmid}.log`);
    this.write(() => {
      mkdirSync(folder, { recursive: true, mode: 0o755 });
      rmSync(this.path, { force: true });
    });
  }

  get text(): string {
    return this.lines.join('');
  }

  line(level: 'INFO' | 'WARN' | 'ERROR', text: AnyText): void {
    const line = `${logTime(new Date())} ${level}: ${text}\n`;
    this.lines.push(line);
    this.write(() => appendFileSync(this.path, line, { mode: 0o640 }));
  }

  /** Wraps a task so that its messages are also written to this log. */
  wrapTask(task: TaskContext): TaskContext {
    return {
      ...task,
      log: (text) => {
        this.line('INFO', text);
        task.log(msg`[backup.info] INFO: ${text}`);
      },
      warn: (text) => {
        this.line('WARN', text);
        task.warn(text);
      },
    };
  }

  /** Ignores write errors. A full disk must not fail the backup, and the task log has the same messages. */
  private write(work: () => void): void {
    try {
      work();
    } catch {}
  }
}
