/**
 * Live events for the web UI and the CLI. The daemon publishes events, and each listener receives its own
 * stream.
 */

import { formatServerEvent, keepAliveComment } from '@ryokan/api/server-events.ts';
import type { Caller } from '../access/caller.ts';
import { every } from '../host/every.ts';
import type { StreamSource } from '../host/ipc/stream-source.ts';
import { guarded } from '../host/unexpected-errors.ts';
import type { TaskRow } from '../tasks/tasks.ts';
import type { ResourceRow } from './resource-row.ts';
import { maySeeTask, taskRow } from './task-access.ts';

export interface LiveEvent {
  /** One of `resource`, `task`, `config`, `log` or `warning`. */
  readonly type: string;
  /** Returns the payload for this caller, or undefined if the caller may not see the event. */
  readonly dataFor: (caller: Caller) => unknown;
  /** If set, the event is sent only to streams that follow this task. */
  readonly upid?: string;
  /** The changed /cluster/resources row or local task, for replication to the other nodes. */
  readonly resource?: ResourceRow;
  readonly task?: TaskRow;
}

/** Builds the event for a task that has started, made progress or finished. */
export const taskEvent = (row: TaskRow): LiveEvent => ({
  type: 'task',
  dataFor: (caller) => (maySeeTask(caller, row) ? taskRow(row) : undefined),
});

const keepAliveIntervalMs = 25_000;

/**
 * Starts following a task log. Returns a function that stops following, or undefined if there is no log to
 * follow.
 */
type FollowLog = (onLines: (data: unknown) => void) => (() => void) | undefined;
type Listener = (event: LiveEvent) => void;

export class EventHub {
  private readonly listeners = new Set<Listener>();

  /** True if there are listeners. Publishers can skip building an event otherwise. */
  get active(): boolean {
    return this.listeners.size > 0;
  }

  publish(event: LiveEvent): void {
    for (const listener of this.listeners) listener(event);
  }

  subscribe(listener: Listener): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /**
   * Returns a text/event-stream for one caller. If `upid` is set, the stream includes that task's log lines.
   * `followLog` supplies the log if the task runs on another node. The stream closes when the caller's ticket
   * expires or the user is disabled or removed.
   */
  stream(caller: Caller, upid: string | undefined, followLog: FollowLog = () => undefined): StreamSource {
    return (send, signal) =>
      new Promise<void>((resolve) => {
        if (signal.aborted) return resolve();
        const write = (type: string, data: unknown) => send(formatServerEvent(type, data));
        let stopFollowingLog: (() => void) | undefined;
        const end = () => {
          stopFollowingLog?.();
          void keepAlive.stop();
          unsubscribe();
          signal.removeEventListener('abort', end);
          resolve();
        };
        const deliver = (event: LiveEvent): void => {
          if (event.upid !== undefined && event.upid !== upid) return;
          if (!caller.isLoggedIn()) return end();
          const data = event.dataFor(caller);
          if (data !== undefined) write(event.type, data);
        };
        // An error in one listener must not affect the publisher or the other listeners.
        const unsubscribe = this.subscribe(guarded('an event stream', deliver, () => end()));
        const keepAlive = every(
          'an event stream',
          keepAliveIntervalMs,
          guarded(
            'an event stream',
            () => (caller.isLoggedIn() ? send(keepAliveComment) : end()),
            () => end(),
          ),
        );
        signal.addEventListener('abort', end);
        write('hello', {});
        stopFollowingLog = followLog(guarded('an event stream', (data) => write('log', data)));
      });
  }

  /** Closes the streams of callers that are no longer logged in. Call this after users or tokens change. */
  checkLogins(): void {
    this.publish({ type: 'login', dataFor: () => undefined });
  }
}
