/** The guest driver for VMs. */
import type { GuestDriver } from '../core/driver.ts';
import { vmConfigRules } from './config-rules.ts';
import { vmVolumes } from './copy/volume-operations.ts';
import { stopLocked } from './lifecycle/power.ts';
import { vmRuntime } from './lifecycle/runtime.ts';
import { shutDown } from './lifecycle/shutdown.ts';
import { startVm } from './lifecycle/start.ts';
import { vmSnapshots } from './snapshot/operations.ts';

export const qemuDriver: GuestDriver = {
  type: 'qemu',
  label: 'VM',
  config: vmConfigRules,
  volumes: vmVolumes,
  snapshots: vmSnapshots,
  lifecycle: { ...vmRuntime, start: startVm, shutdown: shutDown, stop: stopLocked },
};
