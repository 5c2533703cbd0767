/**
 * Connects to the QMP socket of a VM. The connection gives a confined QEMU the files that a command names, takes them
 * back once QEMU has closed them, and publishes the sockets that QEMU creates. Callers use the node's paths throughout.
 */
import { rmSync } from 'node:fs';
import type { GuestServices } from '../../core/guest-services.ts';
import { connectQmp, type ExecuteOptions, type QmpArguments, type QmpClient } from '../qmp/client.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { blockFiles } from './block-files.ts';
import { allowQemu, confinedQemu, qemuFolder, takeBackClosedFiles } from './vm-process.ts';

interface Command {
  readonly services: Pick<GuestServices, 'paths' | 'log'>;
  readonly vmid: number;
  readonly args: QmpArguments;
  send(): Promise<unknown>;
}

const commandsWithFiles: Readonly<Record<string, (command: Command) => Promise<unknown>>> = {
  'blockdev-add': openFiles,
  'blockdev-del': closeFiles,
  'blockdev-reopen': closeFiles,
  'job-dismiss': closeFiles,
  migrate: connectToSocket,
  'migrate-incoming': createSocket,
  'nbd-server-start': createSocket,
  'nbd-server-stop': stopNbdServer,
  'chardev-add': createSocket,
  screendump: createFile,
};

export async function connectVmQmp(
  services: Command['services'],
  vmid: number,
  socket: 'qmp' | 'event',
  options?: Parameters<typeof connectQmp>[1],
): Promise<QmpClient> {
  const qmp = await connectQmp(qemuRunPaths(services.paths, vmid)[socket], options);
  // One command at a time, so that a file is not unmounted between being added and being opened.
  let previous: Promise<unknown> = Promise.resolve();
  return {
    greeting: qmp.greeting,
    closed: qmp.closed,
    onEvent: (listener) => qmp.onEvent(listener),
    waitForEvent: (name, waitOptions) => qmp.waitForEvent(name, waitOptions),
    close: () => qmp.close(),
    execute<T>(name: string, args: QmpArguments = {}, executeOptions?: ExecuteOptions): Promise<T> {
      const send = () => qmp.execute<T>(name, args, executeOptions);
      const handler = commandsWithFiles[name];
      if (!handler || !confinedQemu(services.paths, vmid)) return send();
      const result = previous.then(() => handler({ services, vmid, args, send }));
      previous = result.catch(() => {});
      return result as Promise<T>;
    },
  };
}

async function openFiles(command: Command): Promise<unknown> {
  try {
    await allowQemu(command.services.paths, command.vmid, await blockFiles(command.args));
    return await command.send();
  } catch (error) {
    await takeBackClosedFiles(command.services, command.vmid);
    throw error;
  }
}

/** Also if QEMU refuses the command, because the node may have been deleted by a task that was then killed. */
function closeFiles({ services, vmid, send }: Command): Promise<unknown> {
  return send().finally(() => takeBackClosedFiles(services, vmid));
}

async function connectToSocket({ services, vmid, args, send }: Command): Promise<unknown> {
  const path = socketIn(args);
  if (path) await allowQemu(services.paths, vmid, [['write', path]]);
  return send();
}

async function createSocket({ services, vmid, args, send }: Command): Promise<unknown> {
  const [path, result] = [socketIn(args), await send()];
  if (path) qemuFolder(services.paths, vmid).publish(path);
  return result;
}

/** QEMU unlinks only its private name of the socket. */
async function stopNbdServer({ services, vmid, send }: Command): Promise<unknown> {
  const result = await send();
  rmSync(qemuRunPaths(services.paths, vmid).nbd, { force: true });
  return result;
}

async function createFile({ services, vmid, args, send }: Command): Promise<unknown> {
  const [folder, path] = [qemuFolder(services.paths, vmid), String(args.filename)];
  try {
    const result = await send();
    folder.publish(path, 'file');
    return result;
  } finally {
    folder.remove(path);
  }
}

/** Finds the path in a migration URI or in a nested socket address. */
function socketIn(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if ('uri' in value) return /^unix:(.+)$/.exec(String(value.uri))?.[1];
  if ('path' in value) return String(value.path);
  return Object.values(value).map(socketIn).find(Boolean);
}
