/** Executes the tunnel commands of the source cluster. */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { messageOf } from '@ryokan/api/errors.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { importedBackupState } from '../../backup/core/ownership.ts';
import {
  type ConfigProperties,
  newConfigFile,
  parseConfigFile,
} from '../../guests/core/config/config-file.ts';
import { formatSize } from '../../guests/core/config/disk-size.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import {
  lockOf,
  readGuest,
  updateGuestConfigFile,
  withoutConfigLock,
  writeGuest,
} from '../../guests/core/guest-store.ts';
import { identityOf, withAdoptedUid } from '../../guests/core/identity.ts';
import { guestFirewall } from '../../network/firewall/documents.ts';
import { type StreamFormat, streamFormats } from '../../storage/copy/streams/format.ts';
import { receiveFormats, receiveVolume } from '../../storage/copy/streams/volume-streams.ts';
import { mustWaitFor } from '../../storage/copy/waiting-for-space.ts';
import type { VolumeFormat } from '../../storage/core/driver.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { migrationStrategies } from '../strategies.ts';
import { cloudInitFeature } from './cloud-init.ts';
import type { TunnelValues } from './commands.ts';
import { acceptUid, identityFeature } from './identity.ts';
import { importSocket, resolveTunnelSocket } from './sockets.ts';
import type { LiveReceiver } from './strategy.ts';

export interface TunnelPermissions {
  /** Throws 'forbidden' unless the caller may create volumes on the storage. */
  authorizeStorage(storage: string): void;
  /** Throws 'forbidden' unless the caller may create a guest with this config. */
  authorizeConfig(properties: ConfigProperties): void;
  /** Issues a ticket for one of the tunnel's sockets. */
  ticketFor(socket: string): string;
}

/** Protocol version (`api`) and the number of earlier ones that are also supported (`age`). */
const version = { api: 2, age: 0, features: [cloudInitFeature, identityFeature] };

export async function listen(path: string): Promise<Server> {
  rmSync(path, { force: true });
  const server = createServer();
  server.listen(path);
  await once(server, 'listening');
  return server;
}

export async function firstConnection(server: Server, signal: AbortSignal): Promise<Socket> {
  const [connection] = (await once(server, 'connection', { signal })) as [Socket];
  connection.on('error', () => {});
  return connection;
}

interface Import {
  readonly server: Server;
  volid?: string;
  problem?: string;
}

export class IncomingTunnel {
  hasArrived = false;
  private isOver = false;
  private uid: string | undefined;
  private import: Import | undefined;
  /** Set during a live migration. */
  private live: LiveReceiver | undefined;
  private readonly volumes = new Set<string>();

  constructor(
    private readonly services: GuestServices,
    private readonly driver: GuestDriver,
    private readonly vmid: number,
    private readonly permissions: TunnelPermissions,
    private readonly task: TaskContext,
  ) {}

  async close(): Promise<void> {
    await this.live?.close();
    // The source has given the guest up, so the guest stays even if the tunnel broke before 'unlock'.
    if (this.hasArrived && lockOf(this.services, this.vmid) === 'create') await this.unlock();
    this.import?.server.close();
    rmSync(importSocket(this.services.paths, this.vmid), { force: true });
  }

  async handle(command: string, params: TunnelValues): Promise<TunnelValues> {
    if (this.isOver) throw new Error(`tunnel is in exit-mode, processing '${command}' cmd not possible`);
    const text = (name: string) => {
      const value = params[name];
      if (typeof value === 'string') return value;
      throw new Error(`failed to handle '${command}' command - '${name}' is missing`);
    };
    switch (command) {
      case 'version':
        return version;
      case 'identity':
        this.uid = acceptUid(this.services.store, params);
        return {};
      case 'bwlimit':
        return typeof params.bwlimit === 'number' ? { bwlimit: params.bwlimit } : {};
      case 'disk-import':
        return this.beginImport(text('storage'), text('format') as VolumeFormat, text('export_formats'));
      case 'query-disk-import':
        return this.importState();
      case 'ticket': {
        const path = text('path');
        const isOpen = path === importSocket(this.services.paths, this.vmid) ? this.import : this.live;
        if (!isOpen || !resolveTunnelSocket(this.services.paths, this.vmid, path))
          throw new Error(`Not allowed to generate ticket for unknown socket '${path}'`);
        return { ticket: this.permissions.ticketFor(path) };
      }
      case 'config':
        return this.storeConfig(text('conf'), params['firewall-config']);
      case 'disk':
        return this.allocateDisk(text('storage'), text('format') as VolumeFormat, params.drive);
      case 'nbdstop':
        await this.live?.closeDisks();
        return {};
      case 'resume':
        await this.settle(true);
        return {};
      case 'fstrim':
        return {};
      case 'stop':
        await this.live?.close();
        return {};
      case 'unlock':
        // If the source has not sent 'resume' by now, the VM was paused and stays paused.
        await this.settle(false);
        await this.unlock();
        this.commit();
        return {};
      case 'start':
        return this.start(params);
      case 'quit':
        this.isOver = true;
        // The source may restart its own container after it has asked for a cleanup.
        if (params.cleanup && this.hasArrived && !this.live)
          await this.driver.lifecycle.kill(this.services, this.vmid, this.task);
        return {};
      default:
    }
    throw new Error(`unknown command '${command}' given`);
  }

  private async start(params: TunnelValues): Promise<TunnelValues> {
    const { services, driver, vmid, task } = this;
    const { remote } = migrationStrategies[driver.type];
    if (!remote.createLiveReceiver) {
      await guestLock(services, driver.type, vmid, task, async (lock) => {
        try {
          await driver.lifecycle.start(services, lock, { skiplock: true }, task);
        } catch (error) {
          // The source restarts the guest as soon as it learns of the failure.
          await driver.lifecycle.kill(services, vmid, task);
          throw error;
        }
      });
      this.commit();
      return {};
    }
    const storages = [...this.volumes].map((volid) => parseVolumeId(volid).storage);
    this.live = remote.createLiveReceiver(services, vmid, mustWaitFor(services.storage, storages), task);
    return this.live.start(params);
  }

  /** Commits a live migration. From here on, the source cluster has given up the VM. */
  private async settle(resume: boolean): Promise<void> {
    if (!this.live || this.hasArrived) return;
    await this.live.settle(resume);
    this.commit();
  }

  /** Keeps the guest from here on, because it may already have written data that exists nowhere else. */
  private commit(): void {
    this.task.keep();
    this.hasArrived = true;
  }

  private unlock(): Promise<void> {
    return updateGuestConfigFile(this.services, this.vmid, this.task.user, withoutConfigLock);
  }

  /**
   * Allocates an empty volume as the mirror target for a disk that the running VM uses. `drive` holds the
   * disk's options in the parsed form that Proxmox VE uses internally.
   */
  private async allocateDisk(storage: string, format: VolumeFormat, drive: unknown): Promise<TunnelValues> {
    const { services, driver, vmid, task } = this;
    this.authorizeTargetStorage(storage);
    const {
      size,
      file: _file,
      format: _format,
      interface: _bus,
      index: _index,
      ...options
    } = drive as TunnelValues;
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
    task.log(msg`[storage.volumeCreated] created volume '${volid}'`);
    this.volumes.add(volid);
    const texts = Object.entries(options).map(([key, value]) => `${key}=${String(value)}`);
    return { volid, drivestr: [volid, ...texts, `size=${formatSize(size)}`].join(',') };
  }

  private authorizeTargetStorage(storage: string): void {
    this.permissions.authorizeStorage(storage);
    this.services.storage.assertContentAllowed(storage, this.driver.volumes.content);
  }

  private async beginImport(storage: string, format: VolumeFormat, offered: string): Promise<TunnelValues> {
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
      task.log(msg`[storage.volumeCreated] created volume '${state.volid}'`);
    };
    receive().catch((error: unknown) => {
      state.problem = messageOf(error);
    });
    return { socket, format: stream };
  }

  private importState(): TunnelValues {
    if (!this.import) throw new Error('no disk import running');
    const { volid, problem, server } = this.import;
    if (volid === undefined && problem === undefined) return { status: 'pending' };
    server.close();
    this.import = undefined;
    if (volid === undefined) return { status: 'error', msg: problem };
    this.volumes.add(volid);
    return { status: 'complete', volid };
  }

  private async storeConfig(text: string, firewall: unknown): Promise<TunnelValues> {
    const { services, driver, vmid, task } = this;
    const { properties } = parseConfigFile(text, `${vmid}.conf`);
    const { lock: _lock, parent: _parent, digest: _digest, ...own } = properties;
    for (const [key, value] of Object.entries(own)) {
      const volid = driver.config.isVolumeKey(key) ? driver.config.volumeOf(key, value) : undefined;
      if (volid !== undefined && !this.volumes.has(volid))
        throw new Error(`failed to handle 'config' command - '${key}': volume '${volid}' was not sent`);
    }
    this.permissions.authorizeConfig(own);
    const { createGeneratedVolumes } = migrationStrategies[driver.type].remote;
    const authorize = (storage: string) => this.authorizeTargetStorage(storage);
    const placed = (await createGeneratedVolumes?.(services, vmid, own, authorize, task)) ?? own;
    const guest = readGuest(services.store, driver.type, services.settings.node, vmid);
    const adopted = withAdoptedUid(services.store, placed, this.uid);
    await services.store.commit([], [importedBackupState(vmid, identityOf(adopted))], { author: task.user });
    // The lock tells the undo step that the guest is incomplete.
    await writeGuest(services.store, guest, newConfigFile({ ...adopted, lock: 'create' }), task.user);
    if (typeof firewall === 'string' && firewall !== '')
      await services.store.commit([], [{ path: guestFirewall(vmid), text: firewall }], { author: task.user });
    return {};
  }
}
