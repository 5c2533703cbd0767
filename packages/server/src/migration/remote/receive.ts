/**
 * Target side of the tunnel through which a guest is migrated from another cluster. Everything it does can be
 * rolled back until the final command.
 */
import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import {
  type ConfigProperties,
  newConfigFile,
  parseConfigFile,
} from '../../guests/core/config/config-file.ts';
import { formatSize } from '../../guests/core/config/disk-size.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import {
  readGuest,
  updateGuestConfigFile,
  withoutConfigLock,
  writeGuest,
} from '../../guests/core/guest-store.ts';
import { startContainer } from '../../guests/lxc/lifecycle/start.ts';
import type { DataPaths } from '../../host/paths.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import type { VolumeFormat } from '../../storage/driver.ts';
import { type StreamFormat, streamFormats } from '../../storage/streams/format.ts';
import { receiveFormats, receiveVolume } from '../../storage/streams/volume-streams.ts';
import { stagedFileUndo } from '../../storage/uploads/undos.ts';
import { mustWaitFor } from '../../storage/waiting-for-space.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { withTimeLimit } from '../../util/timeout.ts';
import { IncomingRemoteVm, incomingVmSockets, type Params } from '../qemu/remote-receive.ts';
import { serveTunnelCommands } from './commands.ts';

export interface TunnelPermissions {
  /** Throws 'forbidden' unless the caller may create volumes on the storage. */
  authorizeStorage(storage: string): void;
  /** Throws 'forbidden' unless the caller may create a guest with this config. */
  authorizeConfig(properties: ConfigProperties): void;
  /** Issues a ticket for one of the tunnel's sockets. */
  ticketFor(socket: string): string;
}

/** Timeout for the source cluster to connect. It normally connects as soon as it has its ticket. */
const connectTimeoutMs = 60_000;
/** Protocol version (`api`) and the number of earlier versions that are also supported (`age`). */
const version = { api: 2, age: 0 };

export const tunnelSocket = (paths: DataPaths, vmid: number): string =>
  join(paths.qemuRun, `${vmid}.mtunnel`);
const importSocket = (paths: DataPaths, vmid: number): string => join(paths.qemuRun, `${vmid}.storage`);

/**
 * Resolves the socket name in a ticket to its local path. Returns undefined if the name is not a tunnel
 * socket.
 */
export function resolveTunnelSocket(paths: DataPaths, vmid: number, name: string): string | undefined {
  if (name === tunnelSocket(paths, vmid) || name === importSocket(paths, vmid)) return name;
  return Object.values(incomingVmSockets(paths, vmid)).find((socket) => socket.name === name)?.path;
}

export async function waitForTunnelSocket(paths: DataPaths, vmid: number, maxAttempts = 500): Promise<void> {
  for (let left = maxAttempts; left > 0 && !existsSync(tunnelSocket(paths, vmid)); left--)
    await new Promise((resolve) => setTimeout(resolve, 20));
}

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
      throw new RyokanError('failed', msg('remote.incomplete')`The guest was not received completely`);
    task.keep();
  } finally {
    server.close();
    rmSync(tunnelSocket(services.paths, vmid), { force: true });
  }
}

async function listen(path: string): Promise<Server> {
  rmSync(path, { force: true });
  const server = createServer();
  server.listen(path);
  await once(server, 'listening');
  return server;
}

async function firstConnection(server: Server, signal: AbortSignal): Promise<Socket> {
  const [connection] = (await once(server, 'connection', { signal })) as [Socket];
  connection.on('error', () => {});
  return connection;
}

interface Import {
  readonly server: Server;
  volid?: string;
  problem?: string;
}

class IncomingTunnel {
  hasArrived = false;
  private isOver = false;
  private isSettled = false;
  private import: Import | undefined;
  /** Set during the live migration of a VM. */
  private vm: IncomingRemoteVm | undefined;
  private readonly volumes = new Set<string>();

  constructor(
    private readonly services: GuestServices,
    private readonly driver: GuestDriver,
    private readonly vmid: number,
    private readonly rights: TunnelPermissions,
    private readonly task: TaskContext,
  ) {}

  async close(): Promise<void> {
    await this.vm?.close();
    this.import?.server.close();
    rmSync(importSocket(this.services.paths, this.vmid), { force: true });
  }

  async handle(command: string, params: Params): Promise<Params> {
    if (this.isOver) throw new Error(`tunnel is in exit-mode, processing '${command}' cmd not possible`);
    const text = (name: string) => {
      const value = params[name];
      if (typeof value === 'string') return value;
      throw new Error(`failed to handle '${command}' command - '${name}' is missing`);
    };
    switch (command) {
      case 'version':
        return version;
      case 'bwlimit':
        return typeof params.bwlimit === 'number' ? { bwlimit: params.bwlimit } : {};
      case 'disk-import':
        return this.beginImport(text('storage'), text('format') as VolumeFormat, text('export_formats'));
      case 'query-disk-import':
        return this.importState();
      case 'ticket': {
        const path = text('path');
        const isOpen = path === importSocket(this.services.paths, this.vmid) ? this.import : this.vm;
        if (!isOpen || !resolveTunnelSocket(this.services.paths, this.vmid, path))
          throw new Error(`Not allowed to generate ticket for unknown socket '${path}'`);
        return { ticket: this.rights.ticketFor(path) };
      }
      case 'config':
        return this.storeConfig(text('conf'), params['firewall-config']);
      case 'disk':
        return this.allocateDisk(text('storage'), text('format') as VolumeFormat, params.drive);
      case 'nbdstop':
        await this.vm?.closeDisks();
        return {};
      case 'resume':
        await this.settle(true);
        return {};
      case 'fstrim':
        return {};
      case 'stop':
        await this.vm?.close();
        return {};
      case 'unlock':
        // If the source has not sent 'resume' by now, the VM was paused and stays paused.
        await this.settle(false);
        await updateGuestConfigFile(this.services, this.vmid, this.task.user, withoutConfigLock);
        this.hasArrived = true;
        return {};
      case 'start':
        if (this.driver.type === 'qemu') {
          const storages = [...this.volumes].map((volid) => parseVolumeId(volid).storage);
          const mustWait = mustWaitFor(this.services.storage, storages);
          this.vm = new IncomingRemoteVm(this.services, this.vmid, mustWait, this.task);
          return this.vm.start(params);
        }
        await startContainer(this.services, this.vmid, { skiplock: true }, this.task);
        return {};
      case 'quit':
        this.isOver = true;
        if (params.cleanup && !this.isSettled) this.hasArrived = false;
        return {};
      default:
    }
    throw new Error(`unknown command '${command}' given`);
  }

  /** Commits a live migration. From here on, the source cluster has given up the VM. */
  private async settle(resume: boolean): Promise<void> {
    if (!this.vm || this.isSettled) return;
    await this.vm.settle(resume);
    this.task.keep();
    this.isSettled = true;
    this.hasArrived = true;
  }

  /**
   * Allocates an empty volume as the mirror target for a disk in use. `drive` holds the disk's options in the
   * parsed form that Proxmox VE uses internally.
   */
  private async allocateDisk(storage: string, format: VolumeFormat, drive: unknown): Promise<Params> {
    const { services, driver, vmid, task } = this;
    this.authorizeTargetStorage(storage);
    const { size, file: _file, interface: _bus, index: _index, ...options } = drive as Params;
    const { capabilities } = await services.storage.driver(storage);
    const volume = driver.volumes.copyFormat({ key: 'disk', format }, capabilities, undefined);
    if (!volume || typeof size !== 'number') throw new Error(`storage '${storage}' cannot take the disk`);
    const volid = await services.storage.allocate(storage, {
      vmid,
      format: volume,
      size,
      onStaged: (path) => task.undo(stagedFileUndo, { path }),
      onPlaced: (created) => task.undo('volume.remove', { volid: created }),
    });
    task.log(msg('storage.volumeCreated')`created volume '${volid}'`);
    this.volumes.add(volid);
    const texts = Object.entries(options).map(([key, value]) => `${key}=${String(value)}`);
    return { volid, drivestr: [volid, ...texts, `size=${formatSize(size)}`].join(',') };
  }

  private authorizeTargetStorage(storage: string): void {
    this.rights.authorizeStorage(storage);
    this.services.storage.assertContentAllowed(storage, this.driver.volumes.content);
  }

  private async beginImport(storage: string, format: VolumeFormat, offered: string): Promise<Params> {
    if (this.import) throw new Error('disk import already running');
    const { services, driver, vmid, task } = this;
    this.authorizeTargetStorage(storage);
    const { capabilities } = await services.storage.driver(storage);
    const volume = driver.volumes.copyFormat({ key: 'disk', format }, capabilities, undefined);
    if (!volume) throw new Error(`storage '${storage}' does not support a format that the guest can use`);
    const known = await receiveFormats(services, storage, volume);
    const stream = splitList(offered).find((candidate): candidate is StreamFormat =>
      streamFormats.some((own) => own === candidate && known.includes(own)),
    );
    if (!stream) throw new Error(`no common export format for storage '${storage}': ${offered}`);
    const socket = importSocket(services.paths, vmid);
    const server = await listen(socket);
    const state: Import = { server };
    this.import = state;
    const receive = async () => {
      const connection = await firstConnection(server, task.signal);
      const request = { storage, format: stream, volume, vmid };
      state.volid = await receiveVolume(services, request, connection, task);
      task.log(msg('storage.volumeCreated')`created volume '${state.volid}'`);
    };
    receive().catch((error: unknown) => {
      state.problem = messageOf(error);
    });
    return { socket, format: stream };
  }

  private importState(): Params {
    if (!this.import) throw new Error('no disk import running');
    const { volid, problem, server } = this.import;
    if (volid === undefined && problem === undefined) return { status: 'pending' };
    server.close();
    this.import = undefined;
    if (volid === undefined) return { status: 'error', msg: problem };
    this.volumes.add(volid);
    return { status: 'complete', volid };
  }

  private async storeConfig(text: string, firewall: unknown): Promise<Params> {
    const { services, driver, vmid, task } = this;
    const { properties } = parseConfigFile(text, `${vmid}.conf`);
    const { lock: _lock, parent: _parent, digest: _digest, ...own } = properties;
    for (const [key, value] of Object.entries(own)) {
      const volid = driver.config.isVolumeKey(key) ? driver.config.volumeOf(key, value) : undefined;
      if (volid !== undefined && !this.volumes.has(volid))
        throw new Error(`failed to handle 'config' command - '${key}': volume '${volid}' was not sent`);
    }
    this.rights.authorizeConfig(own);
    const guest = readGuest(services.store, driver.type, services.settings.node, vmid);
    // The lock tells the undo step that the guest is incomplete.
    await writeGuest(services.store, guest, newConfigFile({ ...own, lock: 'create' }), task.user);
    if (typeof firewall === 'string' && firewall !== '')
      await services.store.commit([], [{ path: guestFirewall(vmid), text: firewall }], { author: task.user });
    return {};
  }
}
