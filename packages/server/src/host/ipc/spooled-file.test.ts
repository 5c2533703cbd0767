import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { mkdtempDisposable, readlink, writeFile } from 'node:fs/promises';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { sendFile } from './spooled-file.ts';

const name = `download-${'0'.repeat(32)}`;

async function openPaths(): Promise<string> {
  const links = readdirSync('/proc/self/fd').map((fd) => readlink(`/proc/self/fd/${fd}`).catch(() => ''));
  return (await Promise.all(links)).join('\n');
}

async function requestDownload() {
  const spool = await mkdtempDisposable(join(tmpdir(), 'ryokan-spool-'));
  onTestFinished(() => spool.remove());
  await writeFile(join(spool.path, name), 'content');
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const request = get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  const [, response] = await once(server, 'request');
  return { request, response, send: () => sendFile(spool.path, name, response, {}) };
}

test('sends the file and closes it', async () => {
  const { request, send } = await requestDownload();
  const [[received]] = await Promise.all([once(request, 'response'), send()]);
  expect(await text(received)).toBe('content');
  expect(await openPaths()).not.toContain(name);
});

test('closes the file if the client has left before the download starts', async () => {
  const { request, response, send } = await requestDownload();
  request.on('error', () => {}).destroy();
  await once(response, 'close');
  await send();
  expect(await openPaths()).not.toContain(name);
});
