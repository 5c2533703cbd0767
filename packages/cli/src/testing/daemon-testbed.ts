/**
 * Fake daemon for tests: an HTTP server on a Unix socket that simulates API responses, tasks with growing
 * logs, and the event stream.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatServerEvent } from '@ryokan/api/server-events.ts';
import { afterAll, afterEach, beforeEach } from 'vitest';

export interface ReceivedRequest {
  readonly verb: string;
  /** Request path, still URL-encoded and without the query string. */
  readonly path: string;
  readonly params: URLSearchParams;
}

export interface FakeResponse {
  readonly status?: number;
  /** A string is sent as plain text. */
  readonly body?: unknown;
}

type Handler = (request: ReceivedRequest) => FakeResponse | undefined;

interface Task {
  lines: string[];
  exitstatus?: string;
}

const notImplemented: Handler = () => ({ status: 501, body: { data: null, message: 'not implemented\n' } });

export class FakeDaemon {
  readonly received: ReceivedRequest[] = [];
  readonly tasks = new Map<string, Task>();
  /** Handles all requests other than the built-in task and event endpoints. */
  handle = notImplemented;
  /** If false, the event stream is unavailable and responds with 501 by default. */
  hasEvents = true;
  private readonly folder = mkdtempSync(join(tmpdir(), 'ryokan-cli-'));
  readonly socket = join(this.folder, 'daemon.sock');
  private readonly streams = new Set<ServerResponse>();
  private server: Server | undefined;

  async open(): Promise<void> {
    const server = createServer((request, response) => void this.handleRequest(request, response));
    this.server = server;
    await new Promise<void>((resolve) => server.listen(this.socket, resolve));
  }

  /** Simulates a daemon shutdown. `open` restarts the server with its tasks intact. */
  async stop(): Promise<void> {
    const { server } = this;
    this.server = undefined;
    if (!server) return;
    await new Promise<void>((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
    });
  }

  async close(): Promise<void> {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }

  upid(type = 'qmstart', id = '100'): string {
    const upid = `UPID:pve1:0000${(1000 + this.tasks.size).toString(16).toUpperCase()}:00000001:00000002:${type}:${id}:root@pam:`;
    this.tasks.set(upid, { lines: [] });
    return upid;
  }

  log(upid: string, line: string): void {
    const task = this.tasks.get(upid);
    if (!task) throw new Error(`no task ${upid}`);
    const n = task.lines.push(line);
    this.publish('log', { upid, n, t: line });
  }

  progress(upid: string, progress: number, note: string): void {
    this.publish('task', { upid, progress, note });
  }

  end(upid: string, exitstatus: string): void {
    const task = this.tasks.get(upid);
    if (!task) throw new Error(`no task ${upid}`);
    this.log(upid, exitstatus === 'OK' ? 'TASK OK' : `TASK ERROR: ${exitstatus}`);
    task.exitstatus = exitstatus;
    this.publish('task', { upid, endtime: 5, status: exitstatus });
  }

  publish(type: string, data: unknown): void {
    for (const stream of this.streams) stream.write(formatServerEvent(type, data));
  }

  private async handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '/', 'http://localhost');
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const body = Buffer.concat(chunks).toString();
    const params = body === '' ? url.searchParams : new URLSearchParams(body);
    const received = { verb: request.method ?? '', path: url.pathname.replace('/api2/json', ''), params };
    this.received.push(received);
    if (received.path === '/cluster/events' && this.hasEvents) return this.stream(response);
    const { status = 200, body: answer } = this.taskResponse(received) ?? this.handle(received) ?? {};
    if (typeof answer === 'string')
      return void response.writeHead(status, { 'Content-Type': 'text/plain;charset=UTF-8' }).end(answer);
    response.writeHead(status, { 'Content-Type': 'application/json;charset=UTF-8' });
    response.end(JSON.stringify(answer ?? { data: null }));
  }

  private stream(response: ServerResponse): void {
    response.writeHead(200, { 'Content-Type': 'text/event-stream' });
    response.write(formatServerEvent('hello', {}));
    this.streams.add(response);
    response.on('close', () => this.streams.delete(response));
  }

  private taskResponse({ verb, path, params }: ReceivedRequest): FakeResponse | undefined {
    const match = /^\/nodes\/pve1\/tasks\/([^/]+)(\/status|\/log)?$/.exec(path);
    if (!match) return undefined;
    const upid = decodeURIComponent(match[1] ?? '');
    const task = this.tasks.get(upid);
    if (!task) return { status: 400, body: { data: null, message: 'no such task\n' } };
    if (verb === 'DELETE') {
      this.end(upid, 'interrupted by signal');
      return {};
    }
    if (match[2] === '/log') {
      const start = Number(params.get('start') ?? 0);
      const lines = task.lines.slice(start).map((t, i) => ({ n: start + i + 1, t }));
      return {
        body: { data: lines.length > 0 ? lines : [{ n: 1, t: 'no content' }], total: task.lines.length },
      };
    }
    const { exitstatus } = task;
    return { body: { data: { upid, status: exitstatus ? 'stopped' : 'running', exitstatus } } };
  }
}

/** Creates a fake daemon that is shared by all tests of a file and reset between tests. */
export function fakeDaemon(): FakeDaemon {
  const daemon = new FakeDaemon();
  beforeEach(() => daemon.open());
  afterEach(async () => {
    await daemon.stop();
    daemon.received.length = 0;
    daemon.tasks.clear();
    Object.assign(daemon, { handle: notImplemented, hasEvents: true });
  });
  afterAll(() => daemon.close());
  return daemon;
}
