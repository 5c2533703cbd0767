/** The guest driver for containers. */

import type { GuestDriver } from '../core/driver.ts';
import { imageCheck } from './application/image-check.ts';
import { containerConfigRules } from './config-rules.ts';
import { containerCloning } from './copy/clone.ts';
import { containerVolumes } from './copy/volume-operations.ts';
import { containerInterfaces } from './interfaces.ts';
import { containerCommands } from './lifecycle/attach.ts';
import { assertContainerRemovable } from './lifecycle/destroy.ts';
import { freezeContainer } from './lifecycle/freeze.ts';
import { containerPending } from './lifecycle/pending.ts';
import { kill, requireRunningContainer, shutDown, stopContainer } from './lifecycle/power.ts';
import { containerRuntime } from './lifecycle/runtime.ts';
import { connectToContainer } from './lifecycle/service-port.ts';
import { assertContainerStartable, startContainer } from './lifecycle/start.ts';
import { stopUnusedLxcfs } from './lxcfs.ts';
import { containerPermissions } from './permissions.ts';
import { containerSnapshots } from './snapshot/operations.ts';
import { containerUndos } from './undos.ts';
import { recoveryDelaySeconds } from './volumes/recovery-delay.ts';

export const lxcDriver: GuestDriver = {
  type: 'lxc',
  label: 'CT',
  config: containerConfigRules,
  volumes: containerVolumes,
  snapshots: containerSnapshots,
  cloning: containerCloning,
  lifecycle: {
    ...containerRuntime,
    stopSharedHelpers: stopUnusedLxcfs,
    assertRunning: requireRunningContainer,
    assertStartable: assertContainerStartable,
    assertRemovable: assertContainerRemovable,
    start: startContainer,
    shutdown: shutDown,
    stop: stopContainer,
    applyPending: containerPending.apply,
    pause: freezeContainer,
    recoveryDelaySeconds,
    kill: async (services, vmid, log) => {
      if (containerRuntime.isRunning(services.paths, vmid)) await kill(services, vmid, log);
    },
  },
  permissions: containerPermissions,
  commands: containerCommands,
  interfaces: ({ paths }, vmid) => containerInterfaces(paths, vmid),
  connect: connectToContainer,
  imageCheck,
  registerUndos: containerUndos,
};
