/**
 * Unmounts a CephFS storage on each node when it is disabled or removed, or when the cluster shuts down. A mount that
 * outlives its file system blocks every program that touches it, and also the shutdown.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import type { Logger } from '../../../host/log.ts';
import {
  isForNode,
  isOn,
  mountPointOf,
  parseStorageConfig,
  storageConfigPath,
} from '../config/storage-config.ts';
import type { StorageConfig } from '../driver.ts';
import { driverHost, type HostContext } from '../driver-host.ts';
import { requireStorageType, storageTypes } from '../registry.ts';

type Context = HostContext & { readonly log: Logger };

const cephFsStorages = ({ store }: HostContext): StorageConfig[] =>
  parseStorageConfig(store.get(storageConfigPath)?.text ?? '').storages.filter(
    ({ type }) => type === 'cephfs',
  );

/** Returns the function that stops watching. A mount with open files stays. */
export function unmountUnusedCephFs(context: Context): () => void {
  const { store, node, log } = context;
  const readEnabled = () =>
    cephFsStorages(context).filter((config) => !isOn(config.properties.disable) && isForNode(config, node));
  let enabled = readEnabled();
  const unmount = async (config: StorageConfig, attemptsLeft: number): Promise<void> => {
    if (enabled.some((other) => mountPointOf(other) === mountPointOf(config))) return;
    const { storage, type } = config;
    try {
      await requireStorageType(storageTypes, type).create(config, driverHost(context, storage)).deactivate();
    } catch (error) {
      // A status query that is under way keeps the mount busy for a moment.
      if (attemptsLeft > 1) setTimeout(() => void unmount(config, attemptsLeft - 1), 1000).unref();
      else log.warn({ storage, problem: messageOf(error) }, 'storage stays mounted');
    }
  };
  return store.watch(storageConfigPath, () => {
    const previous = enabled;
    enabled = readEnabled();
    for (const config of previous) void unmount(config, 3);
  });
}

/** Unmounts all CephFS storages until `resumeCephFs`. A failure is only logged, because the power may be failing. */
export async function suspendCephFs(context: Context, timeoutMs: number): Promise<void> {
  const unmounts = cephFsStorages(context).map((config) => {
    const { storage } = config;
    const suspend = async () =>
      storageTypes[config.type]?.suspendMount?.(config, driverHost(context, storage));
    // A status query that is under way keeps the mount busy for a moment.
    return suspend()
      .catch(() => sleep(1000).then(suspend))
      .catch((error: unknown) =>
        context.log.warn({ storage, problem: messageOf(error) }, 'storage stays mounted'),
      );
  });
  await Promise.race([Promise.all(unmounts), sleep(timeoutMs, undefined, { ref: false })]);
}

export function resumeCephFs(context: HostContext): void {
  for (const config of cephFsStorages(context))
    storageTypes[config.type]?.resumeMount?.(config, driverHost(context, config.storage));
}
