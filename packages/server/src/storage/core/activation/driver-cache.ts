/** Creates a driver for each storage in storage.cfg, and keeps it activated until its definition changes. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { Logger } from '../../../host/log.ts';
import { FailedVerifications } from '../../datastore/failed-verifications.ts';
import { waitForBaseLun } from '../../hardware/san/base-lun.ts';
import { targetOf } from '../../hardware/san/configured.ts';
import { usesReservations, waitForRegistration } from '../../hardware/san/reservations.ts';
import type { VolumeClaims } from '../../images/volume-claims.ts';
import {
  assertStorageFoldersAllowed,
  containsStateDir,
  type FolderContext,
} from '../config/allowed-directories.ts';
import { readStorageConfig } from '../config/relative-paths.ts';
import { isForNode, isOn, mountsItself, storageConfigPath } from '../config/storage-config.ts';
import type { StorageConfig, StorageDriver } from '../driver.ts';
import { driverHost, type HostContext, secretsRevision } from '../driver-host.ts';
import { findStorageType, type StorageTypes } from '../registry.ts';
import { renameWithDueFences } from './due-fence-records.ts';
import { type FenceGate, withFenceGate } from './fence-gate.ts';
import { networkFileSystemOf } from './network-paths.ts';

type Context = FolderContext &
  HostContext & {
    readonly log: Logger;
    readonly logToTask?: ((line: AnyText) => void) | undefined;
    readonly claims?: VolumeClaims;
    readonly fenceGate?: FenceGate;
  };

/**
 * How long an activation stays valid. Afterwards the storage is activated again, which detects and reconnects
 * a lost backend.
 */
const activationTtlMs = 10_000;

interface CachedDriver {
  /** Serialized definition that the driver was created from. */
  readonly definition: string;
  driver: StorageDriver;
  /** The network file system that `driver` was created for. */
  fileSystem?: string | undefined;
  /** Present if the driver depends on the file system, which can be mounted at any time. */
  readonly createFor?: (fileSystem: string | undefined) => StorageDriver;
  activatedAt: number;
  /** True if the storage path contains the node's state directory. */
  containsStateDir?: boolean;
  activating?: Promise<void>;
}

export class DriverCache {
  private readonly running = new Map<string, CachedDriver>();
  private document: { revision: number; configs: ReadonlyMap<string, StorageConfig> } | undefined;

  constructor(
    private readonly context: Context,
    private readonly types: StorageTypes,
  ) {}

  configs(): StorageConfig[] {
    return [...this.all().values()].filter((config) => isForNode(config, this.context.node));
  }

  config(storage: string): StorageConfig {
    const config = this.all().get(storage);
    if (!config)
      throw new RyokanError('not-found', msg`[storage.missing] storage '${storage}' does not exist`);
    return config;
  }

  async driver(storage: string): Promise<StorageDriver> {
    const config = this.config(storage);
    this.assertUsable(config);
    const running = this.runningDriver(config);
    if (Date.now() - running.activatedAt > activationTtlMs) await this.activate(running, config);
    return running.driver;
  }

  /** Returns the driver without contacting the backend. */
  withoutActivation(config: StorageConfig): StorageDriver {
    return this.runningDriver(config).driver;
  }

  /** Returns true if the path of an activated storage contains the node's state directory. */
  containsStateDir(storage: string): boolean {
    return this.running.get(storage)?.containsStateDir === true;
  }

  /** Returns all storage definitions. They are cached until storage.cfg changes. */
  private all(): ReadonlyMap<string, StorageConfig> {
    const revision = this.context.store.get(storageConfigPath)?.revision ?? 0;
    if (this.document?.revision !== revision) {
      const { storages, problems } = readStorageConfig(this.context.store, this.context.paths);
      for (const problem of problems) this.context.log.warn({ problem }, 'storage.cfg is damaged');
      const configs = new Map(storages.map((config) => [config.storage, config]));
      this.document = { revision, configs };
      for (const storage of this.running.keys()) if (!configs.has(storage)) this.running.delete(storage);
    }
    return this.document.configs;
  }

  private assertUsable(config: StorageConfig): void {
    const { storage } = config;
    if (!isForNode(config, this.context.node)) {
      throw new RyokanError(
        'state',
        msg`[storage.notOnNode] storage '${storage}' is not available on node '${this.context.node}'`,
      );
    }
    if (isOn(config.properties.disable))
      throw new RyokanError('state', msg`[storage.disabled] storage '${storage}' is disabled`);
  }

  private runningDriver(config: StorageConfig): CachedDriver {
    const definition = JSON.stringify([
      config.type,
      config.properties,
      secretsRevision(this.context, config.storage),
    ]);
    const present = this.running.get(config.storage);
    if (present?.definition === definition) return present;
    const type = findStorageType(this.types, config.type);
    if (!type) {
      const names = Object.keys(this.types).join(', ');
      throw new RyokanError(
        'unsupported',
        msg`[storage.unsupportedType] storage '${config.storage}' has type '${config.type}', which is not supported; supported: ${names}`,
      );
    }
    const claimVolumes = async (vmid: number) => this.context.claims?.claim(vmid);
    const isRegisteredWith = (wwid: string) =>
      catalog.sanRegistration.read(this.context.store, this.context.node)?.luns[wwid] !== undefined;
    const { log, logToTask = (line: AnyText) => log.warn(String(line)) } = this.context;
    const suspects = new FailedVerifications(this.context, config);
    const host = {
      ...driverHost(this.context, config.storage),
      suspects,
      claimVolumes,
      isRegisteredWith,
      logToTask,
    };
    const createFor = (fileSystem: string | undefined) =>
      fileSystem && type.createOnNetwork
        ? type.createOnNetwork(config, host, fileSystem)
        : type.create(config, host);
    const running: CachedDriver = {
      definition,
      driver: withFenceGate(type.create(config, host), config, this.context.fenceGate, (...args) =>
        renameWithDueFences(this.context.store, ...args),
      ),
      ...(type.createOnNetwork ? { createFor } : {}),
      activatedAt: 0,
    };
    this.running.set(config.storage, running);
    return running;
  }

  /** Activates the storage. Concurrent callers share a single activation. */
  private activate(running: CachedDriver, config: StorageConfig): Promise<void> {
    running.activating ??= assertStorageFoldersAllowed(this.context, config)
      .then(async () => {
        await this.activateBase(running, config);
        running.containsStateDir =
          !mountsItself(config) && (await containsStateDir(this.context, config.properties.path));
        await this.followFileSystem(running, config);
        await running.driver.activate();
        running.activatedAt = Date.now();
      })
      .finally(() => {
        running.activating = undefined;
      });
    return running.activating;
  }

  private async followFileSystem(running: CachedDriver, { properties }: StorageConfig): Promise<void> {
    if (!running.createFor) return;
    const fileSystem = await networkFileSystemOf(properties.path ?? '/');
    if (fileSystem === running.fileSystem) return;
    running.driver = running.createFor(fileSystem);
    running.fileSystem = fileSystem;
  }

  /** Activates the iSCSI or NVMe storage that an LVM volume group is based on, if there is one. */
  private async activateBase(running: CachedDriver, config: StorageConfig): Promise<void> {
    const { base } = config.properties;
    if (base === undefined) return;
    const { storage } = parseVolumeId(base);
    const provider = this.config(storage);
    if (!['iscsi', 'nvmeof'].includes(provider.type)) return;
    await this.driver(storage);
    // Waits only once, so that a LUN that stays absent does not delay every status query.
    if (running.activatedAt === 0) await waitForBaseLun(base, targetOf(provider));
    if (usesReservations(config)) await waitForRegistration(this.context.paths.root, config);
  }
}
