/**
 * Target side of the tunnel through which a guest is migrated from another cluster. Everything it does can be
 * rolled back until the guest runs or is unlocked.
 */
import { rmSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import { serveTunnelCommands } from './commands.ts';
import { firstConnection, IncomingTunnel, listen, type TunnelPermissions } from './incoming-tunnel.ts';
import { tunnelSocket } from './sockets.ts';

/** Timeout for the source cluster to connect. It normally connects as soon as it has its ticket. */
const connectTimeoutMs = 60_000;

/** Receives a guest through the tunnel. The VMID must already be reserved with an empty, locked config. */
export async function receiveFromCluster(
  services: GuestServices,
  driver: GuestDriver,
  vmid: number,
  permissions: TunnelPermissions,
  task: TaskContext,
): Promise<void> {
  const server = await listen(tunnelSocket(services.paths, vmid));
  try {
    const connection = await firstConnection(server, withTimeLimit(task.signal, connectTimeoutMs));
    const tunnel = new IncomingTunnel(services, driver, vmid, permissions, task);
    const abort = () => connection.destroy();
    task.signal.addEventListener('abort', abort);
    try {
      await serveTunnelCommands(connection, (command, params) => tunnel.handle(command, params));
    } finally {
      task.signal.removeEventListener('abort', abort);
      await tunnel.close();
    }
    task.signal.throwIfAborted();
    if (!tunnel.hasArrived)
      throw new RyokanError('failed', msg`[remote.incomplete] the guest was not received completely`);
    task.keep();
  } finally {
    server.close();
    rmSync(tunnelSocket(services.paths, vmid), { force: true });
  }
}
