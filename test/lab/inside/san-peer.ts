/** The second node. It runs in the machine of the array, and reaches the LUNs through that kernel's own initiators. */
import { createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { RyokanError } from '@ryokan/api/errors.ts';
import { openStore, operations, store } from './san-node.ts';
import { type PeerRequest, type PeerResponse, peerAddress } from './san-remote.ts';

async function respond({ files, operation, args }: PeerRequest): Promise<PeerResponse> {
  for (const file of files) if (store.get(file.path)?.text !== file.text) await store.commit([], [file]);
  try {
    return { result: await Reflect.apply(Reflect.get(operations, operation), undefined, args) };
  } catch (error) {
    console.log(operation, args, error);
    return { error: { code: error instanceof RyokanError ? error.code : 'failed', message: String(error) } };
  }
}

await openStore();
createServer({ allowHalfOpen: true }, async (socket) => {
  socket.on('error', console.log);
  const request = await text(socket.iterator({ destroyOnReturn: false }));
  socket.end(JSON.stringify(await respond(JSON.parse(request))));
}).listen(peerAddress, () => console.log('listening'));
