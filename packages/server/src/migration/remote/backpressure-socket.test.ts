import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { listenWithBackpressure } from './backpressure-socket.ts';

it('forwards data in both directions and holds it back while storage is full', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-held-'));
  const [outside, inside] = [join(folder, 'outside'), join(folder, 'inside')];
  const received: string[] = [];
  const echo = createServer((socket) => {
    socket.on('data', (bytes) => {
      received.push(String(bytes));
      socket.write(bytes);
    });
  }).listen(inside);
  let isFull = false;
  const stop = new AbortController();
  const proxy = await listenWithBackpressure(outside, inside, async () => isFull, stop.signal);
  try {
    const free = connect(outside);
    free.write('one');
    expect(String((await once(free, 'data'))[0])).toBe('one');
    free.destroy();
    isFull = true;
    const waiting = connect(outside);
    waiting.write('two');
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(received).toEqual(['one']);
    stop.abort();
    await once(waiting, 'close');
  } finally {
    proxy.close();
    echo.close();
    rmSync(folder, { recursive: true });
  }
});
