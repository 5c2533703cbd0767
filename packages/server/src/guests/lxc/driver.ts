/** The guest driver for containers. */
import type { GuestDriver } from '../core/driver.ts';
import { containerConfigRules } from './config-rules.ts';
import { containerVolumes } from './copy/volume-operations.ts';
import { shutDown, stopLocked } from './lifecycle/power.ts';
import { containerRuntime } from './lifecycle/runtime.ts';
import { startContainer } from './lifecycle/start.ts';
import { containerSnapshots } from './snapshot/operations.ts';

export const lxcDriver: GuestDriver = {
  type: 'lxc',
  label: 'CT',
  config: containerConfigRules,
  volumes: containerVolumes,
  snapshots: containerSnapshots,
  lifecycle: { ...containerRuntime, start: startContainer, shutdown: shutDown, stop: stopLocked },
};
