/** Connects to a port of a container from within its own network namespace. */
import { closeSync, openSync } from 'node:fs';
import type { Socket } from 'node:net';
import { scopeOf } from '@ryokan/api/ip-address.ts';
import { errorCode } from '../../../host/files.ts';
import { connectInNamespace } from '../../../host/net/pinned-socket.ts';
import { isAlive } from '../../../host/process/procfs.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import type { GuestPort } from '../../service-check/types.ts';
import { containerInterfaces } from '../interfaces.ts';
import { initProcess } from './process.ts';

const maxAddresses = 8;

export async function connectToContainer(
  { paths }: GuestServices,
  vmid: number,
  { port, signal }: GuestPort,
): Promise<Socket | undefined> {
  const init = initProcess(paths, vmid);
  if (!init) return undefined;
  const namespace = openSync(`/proc/${init.pid}/ns/net`, 'r');
  const connect = (address: string) => connectInNamespace(namespace, { address, port, signal });
  try {
    // Another process may have got the PID in the meantime.
    return isAlive(init.pid, init.startTime) ? await connect('127.0.0.1') : undefined;
  } catch (error) {
    if (errorCode(error) !== 'ECONNREFUSED' && errorCode(error) !== 'ENETUNREACH') throw error;
    // The service may listen on a single address.
    const addresses = (await containerInterfaces(paths, vmid))
      .flatMap((device) => device['ip-addresses'].map((entry) => entry['ip-address']))
      .filter((address) => address === '::1' || scopeOf(address) === 'global');
    for (const address of addresses.slice(0, maxAddresses)) {
      const socket = await connect(address).catch(() => signal.throwIfAborted());
      if (socket) return socket;
    }
    throw error;
  } finally {
    closeSync(namespace);
  }
}
