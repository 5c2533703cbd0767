import { once } from 'node:events';
import type { TLSSocket } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { testTask } from '../node/testing/services.ts';
import { listenForNode, openStream } from '../storage/copy/streams/node-stream.ts';
import { readLine } from '../transfer/increment/lines.ts';
import { IncrementWriter } from '../transfer/increment/writer.ts';
import { ByteReader } from '../util/byte-reader.ts';
import { RateLimit } from '../util/rate-limit.ts';
import { backgroundRun, GaveWayError } from './give-way.ts';

test.each(['reads', 'writes'])('a run gives way while it %s and the target hangs', async (direction) => {
  const { server, address } = await listenForNode('127.0.0.1');
  const accepted = once(server, 'secureConnection') as Promise<[TLSSocket]>;
  onTestFinished(async () => {
    server.close();
    (await accepted)[0].destroy();
  });
  const { onWanted, run } = backgroundRun(testTask());
  const transfer = run(async ({ signal }) => {
    const connection = await openStream(address, signal);
    await accepted;
    const input = new ByteReader(connection);
    const writer = new IncrementWriter(connection, input, new RateLimit(undefined), signal);
    setImmediate(onWanted);
    if (direction === 'reads') await readLine(input);
    // More than the socket buffers hold, so that the write is still pending when the lock is wanted.
    else for (;;) await writer.write(Buffer.alloc(32 * 1024 ** 2));
  });
  await expect(transfer).rejects.toBeInstanceOf(GaveWayError);
});
