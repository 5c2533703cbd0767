/**
 * Calls the API as root@pam through the daemon's local socket. Bind mounts and boot test scripts need root, and
 * unlike an HTTPS session, the socket adds no delay to a step.
 */
import { request } from 'node:http';
import { join } from 'node:path';
import type { Verb } from '../../support/node/api-session.ts';
import { formOf, type Parameters } from '../../support/node/http-client.ts';
import type { TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

export interface Outcome {
  /** `OK`, `WARNINGS: N` or the error message. */
  readonly status: string;
  readonly upid?: string;
}

export class NodeClient {
  constructor(private readonly node: TestNode) {}

  /** A path without a leading slash is relative to the node. Rejects unless the status is 200. */
  call<T>(verb: Verb, path: string, parameters: Parameters = {}): Promise<T> {
    const form = formOf(parameters);
    const inBody = verb === 'POST' || verb === 'PUT';
    const absolute = path.startsWith('/') ? path : `${this.node.path}/${path}`;
    const options = {
      socketPath: join(this.node.dataDir, 'run/daemon.sock'),
      method: verb,
      path: `/api2/json${absolute}${inBody || form === '' ? '' : `?${form}`}`,
      headers: inBody ? { 'Content-Type': 'application/x-www-form-urlencoded' } : {},
      agent: false,
    };
    return new Promise((resolve, reject) => {
      const outgoing = request(options, (response) => {
        const parts: Buffer[] = [];
        response.on('data', (part: Buffer) => parts.push(part)).on('error', reject);
        response.on('end', () => {
          const body = Buffer.concat(parts).toString();
          if (response.statusCode === 200) resolve((JSON.parse(body) as { data: T }).data);
          else reject(new Error(`${verb} ${path}: ${response.statusCode} ${body}`));
        });
      });
      outgoing.on('error', reject).end(inBody ? form : undefined);
    });
  }

  get<T>(path: string, parameters?: Parameters): Promise<T> {
    return this.call<T>('GET', path, parameters);
  }

  /** Calls a method and waits for its task, if it starts one. The daemon may be restarted in the meantime. */
  async run(verb: Verb, path: string, parameters?: Parameters): Promise<Outcome> {
    let upid: unknown;
    try {
      // A job responds with one task per node.
      [upid] = [await this.call(verb, path, parameters)].flat();
    } catch (error) {
      return { status: String(error) };
    }
    if (typeof upid !== 'string' || !upid.startsWith('UPID:')) return { status: 'OK' };
    const statusPath = `tasks/${encodeURIComponent(upid)}/status`;
    const poll = async () => {
      const task = await this.get<{ status: string; exitstatus?: string }>(statusPath).catch(() => undefined);
      return task?.status === 'stopped' && (task.exitstatus ?? 'no exit status');
    };
    return { status: await waitFor(poll, { timeout: 120, every: 30, what: `the end of ${upid}` }), upid };
  }

  async taskLog(upid: string): Promise<string[]> {
    const lines = await this.get<{ t: string }[]>(`tasks/${encodeURIComponent(upid)}/log`, { limit: 200 });
    return lines.map(({ t }) => t);
  }

  /** Waits until the node has finished or rolled back all interrupted work. */
  async waitUntilIdle(): Promise<void> {
    let busy: unknown[] = [];
    const isIdle = async () => {
      const tasks = await this.get<unknown[]>('tasks', { source: 'active' });
      const guests = await Promise.all(['qemu', 'lxc'].map((type) => this.get<{ lock?: string }[]>(type)));
      busy = [...tasks, ...guests.flat().filter(({ lock }) => lock)];
      return busy.length === 0;
    };
    await waitFor(isIdle, { timeout: 60, every: 50, what: () => `an idle node: ${JSON.stringify(busy)}` });
  }
}
