/** Runs an operation for several guests and keeps a result for each. It continues after its dialog is closed. */

import { cachedGuest } from '../../../api/guest-names.ts';
import { type Guest, guestDisplayName } from '../../../api/rows.ts';
import { describeError } from '../../../components/feedback/error-notice.tsx';
import { toast, toastError } from '../../../components/feedback/toasts.tsx';
import { translate } from '../../../i18n/index.ts';
import { setGuestDialog } from '../actions/guest-dialog-state.ts';
import type { BulkProgress, Result, ResultRow } from './bulk-progress.ts';

export interface BulkOperation {
  /** Translated name of the operation. */
  readonly name: string;
  /** Maximum number of concurrent requests. */
  readonly concurrency: number;
  /** Whether `concurrency` also limits the running tasks. */
  readonly limitsTasks?: true;
  /** Sends the request for one guest. Resolves to a UPID if that starts a task. */
  start(guest: Guest): Promise<unknown>;
  /** Waits for the result of that task, and never rejects. */
  follow(guest: Guest, upid: string): Promise<Result>;
}

export const isPending = ({ state }: Result): boolean => state === 'waiting' || state === 'running';

/** Each notification renders all rows, so one for each result would block the page for a thousand guests. */
const notifyDelayMs = 100;

export class BulkRun implements BulkProgress {
  readonly operation: BulkOperation;
  readonly finished: Promise<void>;
  rows: readonly ResultRow[];
  private readonly listeners = new Set<() => void>();
  private notification: ReturnType<typeof setTimeout> | undefined;

  constructor(guests: readonly Guest[], operation: BulkOperation) {
    this.operation = operation;
    this.rows = guests.map((guest) => ({ guest, state: 'waiting' }));
    this.finished = this.runAll([...guests]);
  }

  readonly subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };

  summary(): ReturnType<BulkProgress['summary']> {
    const values = { action: this.operation.name, count: this.rows.length };
    const count = (state: Result['state']) => this.rows.filter((row) => row.state === state).length;
    if (this.rows.some(isPending)) return { variant: 'info', title: translate('bulk.running', values) };
    if (count('failed') > 0)
      return { variant: 'danger', title: translate('bulk.failed', { ...values, number: count('failed') }) };
    if (count('unknown') > 0)
      return {
        variant: 'danger',
        title: translate('bulk.unconfirmed', { ...values, number: count('unknown') }),
      };
    return { variant: count('warned') > 0 ? 'warning' : 'success', title: translate('bulk.done', values) };
  }

  /** Returns a link for a toast that opens the results. */
  link() {
    return { text: translate('bulk.showResults'), onClick: () => setGuestDialog({ run: this }) };
  }

  private update(guest: Guest, result: Result): void {
    this.rows = this.rows.map((row) => (row.guest === guest ? { ...row, ...result } : row));
    this.notification ??= setTimeout(() => this.notify(), notifyDelayMs);
  }

  private notify(): void {
    clearTimeout(this.notification);
    this.notification = undefined;
    for (const listener of this.listeners) listener();
  }

  private async runAll(remaining: Guest[]): Promise<void> {
    const { operation } = this;
    const tasks: Promise<void>[] = [];
    const runOne = async (guest: Guest): Promise<void> => {
      this.update(guest, { state: 'running' });
      // The guest may have migrated since it was selected.
      const current = cachedGuest(guest.vmid) ?? guest;
      try {
        const upid = await operation.start(current);
        if (typeof upid !== 'string') return this.update(guest, { state: 'done' });
        this.update(guest, { state: 'running', upid });
        const task = operation.follow(current, upid).then((result) => this.update(guest, result));
        if (operation.limitsTasks) await task;
        else tasks.push(task);
      } catch (error) {
        this.update(guest, { state: 'failed', reason: describeError(error, translate).text });
      }
    };
    const work = async () => {
      for (let guest = remaining.shift(); guest; guest = remaining.shift()) await runOne(guest);
    };
    // The queue is in this browser tab, so closing it would skip the waiting guests.
    const askBeforeLeaving = (event: Event) => remaining.length > 0 && event.preventDefault();
    addEventListener('beforeunload', askBeforeLeaving);
    await Promise.all(Array.from({ length: operation.concurrency }, work));
    removeEventListener('beforeunload', askBeforeLeaving);
    await Promise.all(tasks);
    this.notify();
    if (this.listeners.size === 0) this.announce();
  }

  /** Shows one toast that names each guest that needs attention. */
  private announce(): void {
    const { variant, title } = this.summary();
    const body = this.rows
      .flatMap(({ guest, reason }) => (reason ? `${guestDisplayName(guest)}: ${reason}` : []))
      .join('\n');
    if (variant === 'danger') toastError(title, new Error(body), this.link());
    else toast({ variant, title, body, link: this.link() });
  }
}
