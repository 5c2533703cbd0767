/** Records when the config was last restored from a backup, so that every node can distrust what is older. */

import { catalog } from '../catalog/catalog.ts';
import type { ConfigStore, Write } from '../store.ts';

const path = catalog.restoreTime.path();

export const restoreTimeWrite = (): Write => ({ path, text: `${Math.floor(Date.now() / 1000)}\n` });

/** Seconds since the epoch, or 0 if the config was never restored. */
export const restoreTime = (store: Pick<ConfigStore, 'get'>): number => Number(store.get(path)?.text) || 0;

/** `time` is in seconds since the epoch. */
export const wasRestoredAfter = (store: Pick<ConfigStore, 'get'>, time: number): boolean =>
  restoreTime(store) > time;
