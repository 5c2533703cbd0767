/** A socket in front of another one, which hands bytes on only while there is room for what they carry. */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { heldInput, type MustWait } from '../../host/process/pause-when-full.ts';

/** Resolves when it listens at `path`. `signal` ends what waits. */
export async function listenHeld(
  path: string,
  behind: string,
  mustWait: MustWait,
  signal: AbortSignal,
): Promise<Server> {
  rmSync(path, { force: true });
  const server = createServer((from) => {
    const to = connect(behind);
    endTogether(from, to);
    to.pipe(from);
    // The answers still go the other way when all has come.
    const bytes = from.iterator({ destroyOnReturn: false });
    pipeline(heldInput(bytes, mustWait, signal), to).catch(() => from.destroy());
  });
  server.listen(path);
  await once(server, 'listening');
  return server;
}

function endTogether(one: Socket, other: Socket): void {
  one.on('error', () => {}).on('close', () => other.destroy());
  other.on('error', () => {}).on('close', () => one.end());
}
