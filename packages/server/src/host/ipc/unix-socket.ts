/** Helpers for the Unix sockets on which the daemon listens. */
import { chmodSync, chownSync, rmSync } from 'node:fs';
import type { Server } from 'node:net';
import { findUser, gatewayUser } from '../process/users.ts';

/** Listens on `path`, replacing a socket file left by an earlier process. */
export function listenOn(server: Server, path: string): Promise<void> {
  rmSync(path, { force: true });
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(path, resolve);
  });
}

/** Restricts a socket to the gateway user and root. */
export function openToGateway(path: string): void {
  const user = findUser(gatewayUser);
  if (user) chownSync(path, user.uid, user.gid);
  chmodSync(path, 0o600);
}
