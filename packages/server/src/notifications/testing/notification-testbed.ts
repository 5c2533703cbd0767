/** A config store, an outbox, and mock HTTP and SMTP servers on the loopback interface, for one test. */
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer as createHttpServer, type IncomingHttpHeaders } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { onTestFinished } from 'vitest';
import { openSqliteStore } from '../../config-store/sqlite/store.ts';
import { createLogger } from '../../host/log.ts';
import { createSection, updateSection, type Values } from '../edit.ts';
import { notificationDeliveryCheck } from '../health.ts';
import { listDeliveries } from '../history.ts';
import type { NotificationEvent } from '../match.ts';
import { notify, Outbox } from '../outbox.ts';

export const admin = { author: 'test', reach: 'any' } as const;

/** The default matcher of the testbed notifies only the targets that `add` creates. */
export async function notificationTestbed() {
  const root = await mkdtemp('/tmp/ryokan-notifications-');
  const store = openSqliteStore(join(root, 'config.db'));
  onTestFinished(async () => {
    await store.close();
    await rm(root, { recursive: true });
  });
  const change = (type: string, name: string, values: Values, removed: readonly string[] = []) =>
    updateSection(store, type, name, { values, removed, digest: undefined }, admin);
  await change('matcher', 'default-matcher', {}, ['target']);
  const outbox = new Outbox(store, root, createLogger('test'));
  const start = Date.now();
  return {
    root,
    store,
    change,
    add: (type: string, name: string, values: Values) =>
      createSection(store, type, name, values, { ...admin, subscribe: true }),
    notify: (changes: Partial<NotificationEvent> = {}) => {
      const fields = { type: 'vzdump', hostname: 'one' };
      const event = {
        severity: 'error',
        time: start,
        subject: 'Backup failed',
        text: 'why\n',
        fields,
      } as const;
      return notify({ store, paths: { root } }, { ...event, ...changes });
    },
    /** Processes the outbox as if `seconds` had passed since the start of the test. */
    flush: (seconds = 0) => outbox.flush(start + seconds * 1000),
    history: () => listDeliveries(root),
    findings: async (seconds = 0) =>
      notificationDeliveryCheck(store, root, () => start + seconds * 1000).run(),
  };
}

async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

interface Received {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** Responds with `reply`, which a test may change, and echoes the request's path and login in the body. */
export async function httpReceiver() {
  const received: Received[] = [];
  const reply = { status: 200, body: '', headers: {} as Record<string, string>, gate: Promise.resolve() };
  const port = await listen(
    createHttpServer(async (request, response) => {
      const { method, url, headers } = request;
      received.push({ method, url, headers, body: Buffer.concat(await request.toArray()).toString() });
      await reply.gate;
      response
        .writeHead(reply.status, reply.headers)
        .end(reply.body || `echo ${url} ${headers.authorization}`);
    }),
  );
  return { url: `http://127.0.0.1:${port}`, received, reply };
}

/** Accepts every command, except those that contain a key of `replies`. */
export async function mailReceiver() {
  const lines: string[] = [];
  const replies = new Map<string, string>();
  const port = await listen(
    createServer((socket) => {
      let isData = false;
      const answer = (line: string) => {
        if (isData) return line === '.' ? '250 taken' : undefined;
        const special = [...replies].find(([word]) => line.includes(word))?.[1];
        const usual = { EHLO: '250-mail\r\n250 AUTH PLAIN', AUTH: '235 welcome', DATA: '354 continue' };
        return special ?? usual[line.slice(0, 4) as keyof typeof usual] ?? '250 ok';
      };
      socket.on('error', () => {}).write('220 ready\r\n');
      createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY })
        .on('error', () => {})
        .on('line', (line) => {
          lines.push(line);
          const text = answer(line);
          if (text === undefined) return;
          isData = text.startsWith('354');
          socket.write(`${text}\r\n`);
        });
    }),
  );
  const values = { server: '127.0.0.1', port, mode: 'insecure', 'from-address': 'node@example.com' };
  return { values, lines, replies };
}
