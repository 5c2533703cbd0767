import { once } from 'node:events';
import { connect } from 'node:net';
import { text as readText } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { offerStream, openStream } from './node-stream.ts';

const { signal } = new AbortController();

it('delivers all bytes to a client that has the key', async () => {
  const offer = await offerStream('127.0.0.1');
  const parts = Array.from({ length: 40 }, (_, index) => Buffer.alloc(300_000, index));
  const sent = offer.send(async (sink) => {
    for (const part of parts) await sink(part);
  }, signal);
  const received: Buffer[] = [];
  for await (const chunk of await openStream(offer, signal)) received.push(chunk as Buffer);
  await sent;
  expect(Buffer.concat(received).equals(Buffer.concat(parts))).toBe(true);
});

it('sends to a client that has connected before the sender is ready', async () => {
  const offer = await offerStream('127.0.0.1');
  const client = await openStream(offer, signal);
  await offer.send((sink) => sink(Buffer.from('disk')), AbortSignal.timeout(10_000));
  expect(await readText(client)).toBe('disk');
});

it('disconnects a waiting client when the offer is closed', async () => {
  const offer = await offerStream('127.0.0.1');
  const client = await openStream(offer, signal);
  offer.close();
  expect(await readText(client)).toBe('');
});

it('disconnects the client if the volume cannot be read', async () => {
  const offer = await offerStream('127.0.0.1');
  const client = await openStream(offer, signal);
  await expect(offer.send(() => Promise.reject(new Error('EIO')), signal)).rejects.toThrow('EIO');
  expect(await readText(client)).toBe('');
});

it('rejects clients without the key and keeps listening', async () => {
  const offer = await offerStream('127.0.0.1');
  const sent = offer.send((sink) => sink(Buffer.from('secret')), signal);
  await expect(openStream({ ...offer, key: '00'.repeat(32) }, signal)).rejects.toThrow();
  const plain = connect(offer.port, offer.host).end('GET / HTTP/1.1\r\n\r\n');
  plain.on('error', () => {});
  await once(plain, 'close');
  let text = '';
  for await (const chunk of await openStream(offer, signal)) text += String(chunk);
  await sent;
  expect(text).toBe('secret');
});

it('fails if the peer disconnects before the end of the stream', async () => {
  const offer = await offerStream('127.0.0.1');
  const sent = offer.send(async (sink) => {
    for (;;) await sink(Buffer.alloc(1024 ** 2));
  }, signal);
  (await openStream(offer, signal)).once('data', function (this: { destroy(): void }) {
    this.destroy();
  });
  await expect(sent).rejects.toThrow();
});
