/** Live changes for the Web UI and the CLI: what the daemon publishes, and one stream per listener. */

import type { Call } from '../api/handler-table.ts';
import { maySeeTask, taskRow } from '../api/policy/task-access.ts';
import type { StreamSource } from '../api/reply.ts';
import { guarded } from '../host/unexpected-errors.ts';
import type { TaskRow } from '../tasks/tasks.ts';
import type { ResourceRow } from './resources.ts';

export interface LiveEvent {
  /** resource, task, config, log, warning. */
  readonly type: string;
  /** What this caller is told; undefined when it is none of theirs. */
  readonly dataFor: (call: Call) => unknown;
  /** Only for streams that follow this task. */
  readonly upid?: string;
  /** What has changed, for the other nodes: a row of /cluster/resources, a task of this node. */
  readonly resource?: ResourceRow;
  readonly task?: TaskRow;
}

/** A task has begun, ended or come further. */
export const taskEvent = (row: TaskRow): LiveEvent => ({
  type: 'task',
  dataFor: (call) => (maySeeTask(call, row) ? taskRow(row) : undefined),
});

/** Milliseconds. */
const keepAliveEvery = 25_000;

/** Returns how to stop, or undefined when there is nothing to follow. */
type FollowLog = (onLines: (data: unknown) => void) => (() => void) | undefined;
type Listener = (event: LiveEvent) => void;

export class EventHub {
  private readonly listeners = new Set<Listener>();

  /** True when somebody listens: building an event can be spared otherwise. */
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
   * text/event-stream for one caller; with `upid` also that task's log lines. It ends with the caller's login: a ticket
   * that has run out, a user who was disabled or removed. `followLog` brings the log when the task is one of another node.
   */
  stream(call: Call, upid: string | undefined, followLog: FollowLog = () => undefined): StreamSource {
    return (send, signal) =>
      new Promise<void>((resolve) => {
        if (signal.aborted) return resolve();
        const write = (type: string, data: unknown) =>
          send(`event: ${type}\ndata: ${JSON.stringify(data)}\n\n`);
        let leaveLog: (() => void) | undefined;
        const end = () => {
          leaveLog?.();
          clearInterval(keepAlive);
          unsubscribe();
          signal.removeEventListener('abort', end);
          resolve();
        };
        const pass = (event: LiveEvent): void => {
          if (event.upid !== undefined && event.upid !== upid) return;
          if (!call.isLoggedIn()) return end();
          const data = event.dataFor(call);
          if (data !== undefined) write(event.type, data);
        };
        // An error of one listener must not reach the publisher or the other listeners.
        const unsubscribe = this.subscribe(guarded('an event stream', pass, () => end()));
        // Proxies and browsers drop a silent connection; a comment line keeps it.
        const keepAlive = setInterval(
          guarded(
            'an event stream',
            () => (call.isLoggedIn() ? send(': alive\n\n') : end()),
            () => end(),
          ),
          keepAliveEvery,
        );
        signal.addEventListener('abort', end);
        write('hello', {});
        leaveLog = followLog(guarded('an event stream', (data) => write('log', data)));
      });
  }

  /** Ends the streams whose callers are no longer logged in; after a change of users or tokens. */
  checkLogins(): void {
    this.publish({ type: 'login', dataFor: () => undefined });
  }
}
