/**
 * Records task completion times from the node's event stream, because polling would distort the measurements.
 */
import { request } from 'node:https';
import { type ServerEvent, ServerEventParser } from '@ryokan/api/server-events.ts';
import type { ApiSession } from '../../test/support/node/api-session.ts';

interface TaskEvent {
  readonly upid?: string;
  /** Set, together with `status`, once the task has finished. */
  readonly endtime?: number;
  readonly status?: string;
}

interface End {
  /** Value of `performance.now()` when the event arrived. */
  readonly at: number;
  readonly status: string;
}

export class TaskEnds {
  readonly #session: ApiSession;
  readonly #ends = new Map<string, End>();
  readonly #waiting = new Map<string, (end: End) => void>();
  #close: () => void = () => {};

  private constructor(session: ApiSession) {
    this.#session = session;
  }

  /**
   * Subscribes to the event stream. Resolves once the subscription is active, so no later task completion is
   * missed.
   */
  static async open(session: ApiSession, url: string): Promise<TaskEnds> {
    const ends = new TaskEnds(session);
    await new Promise<void>((resolve, reject) => {
      const stream = request(`${url}/api2/json/cluster/events`, {
        rejectUnauthorized: false,
        headers: { ...session.headers },
      });
      stream.on('response', (response) => {
        const parser = new ServerEventParser();
        response.on('data', (chunk: Buffer) => {
          for (const event of parser.push(chunk)) ends.#receive(event, resolve);
        });
        response.on('error', () => {});
      });
      stream.on('error', reject);
      stream.end();
      ends.#close = () => stream.destroy();
    });
    return ends;
  }

  /**
   * Calls an API method that starts a task and resolves with the time at which the task finished. Rejects
   * unless the task status is OK.
   */
  async run(
    verb: 'POST' | 'PUT' | 'DELETE',
    path: string,
    params: Record<string, string | number> = {},
  ): Promise<number> {
    return this.waitFor(await this.#session.call<string>(verb, path, params));
  }

  /** Like `run`, for a task that has already been started. */
  async waitFor(upid: string): Promise<number> {
    const { at, status } =
      this.#ends.get(upid) ?? (await new Promise<End>((resolve) => this.#waiting.set(upid, resolve)));
    if (status !== 'OK') throw new Error(`${upid} ${status}`);
    return at;
  }

  close(): void {
    this.#close();
  }

  #receive({ type, data }: ServerEvent, hello: () => void): void {
    if (type === 'hello') return hello();
    if (type !== 'task') return;
    const { upid, endtime, status } = JSON.parse(data) as TaskEvent;
    if (upid === undefined || endtime === undefined || status === undefined) return;
    const end = { at: performance.now(), status };
    this.#ends.set(upid, end);
    this.#waiting.get(upid)?.(end);
  }
}
