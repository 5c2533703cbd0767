/** Serves an S3 bucket on the loopback interface, behind a TCP proxy that adds latency. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { Bucket } from '@ryokan/server/storage/datastore/s3/client.ts';
import type { TestNode } from '../../test/support/node/node.ts';
import { MemoryBucket } from './memory-bucket.ts';

const roundTripMs = 30;
/** Bytes under way in one direction. Twice as many per round trip match Linux's maximum send buffer of 4 MiB. */
const windowBytes = 2 * 1024 ** 2;

/** `direct` is the same bucket without the latency, for preparing data. */
export async function withDelayedBucket<T>(
  work: (delayed: Bucket, direct: MemoryBucket) => Promise<T>,
): Promise<T> {
  const direct = new MemoryBucket();
  const service = direct.createServer();
  await once(service.listen(0, '127.0.0.1'), 'listening');
  const { port } = service.address() as AddressInfo;
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ host: '127.0.0.1', port, noDelay: true });
    forward(client, server);
    forward(server, client);
  });
  try {
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    const endpoint = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    return await work(
      { endpoint, bucket: 'backups', region: 'us-east-1', accessKey: 'bench', secretKey: 'bench' },
      direct,
    );
  } finally {
    proxy.close();
    service.close().closeAllConnections();
  }
}

/** Adds a storage whose prefix in the bucket is its name. */
export function addBucketStorage(node: TestNode, storage: string, target: Bucket): Promise<void> {
  const { endpoint, bucket, accessKey: username, secretKey: password } = target;
  return node.addStorage({ storage, type: 's3', endpoint, bucket, username, password, prefix: storage });
}

function forward(from: Socket, to: Socket): void {
  let pendingBytes = 0;
  from.on('data', (bytes) => {
    pendingBytes += bytes.length;
    if (pendingBytes >= windowBytes) from.pause();
    const onWritten = () => {
      pendingBytes -= bytes.length;
      if (pendingBytes < windowBytes) from.resume();
    };
    setTimeout(() => to.write(bytes, onWritten), roundTripMs / 2);
  });
  from.on('close', () => setTimeout(() => to.end(), roundTripMs / 2));
  from.on('error', () => to.destroy());
}
