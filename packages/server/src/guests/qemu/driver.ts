/** The guest driver for VMs. */

import type { GuestDriver } from '../core/driver.ts';
import { vmCommands } from './agent/exec/commands.ts';
import { agentInterfaces } from './agent/interfaces.ts';
import { vmConfigRules } from './config-rules.ts';
import { vmCloning } from './copy/clone.ts';
import { switchInProgress } from './copy/copy-undos.ts';
import { vmVolumes } from './copy/volume-operations.ts';
import { assertVmRemovable } from './lifecycle/destroy.ts';
import { writesThroughPageCache } from './lifecycle/direct-io.ts';
import { pauseIfRunning } from './lifecycle/pause.ts';
import { vmPending } from './lifecycle/pending.ts';
import { killVm, requireRunningVm, stopVm, withQmp } from './lifecycle/power.ts';
import { vmProcess } from './lifecycle/process.ts';
import { vmRuntime } from './lifecycle/runtime.ts';
import { shutDown } from './lifecycle/shutdown.ts';
import { assertVmStartable, startVm } from './lifecycle/start.ts';
import { vmPermissions } from './permissions.ts';
import { connectToVm } from './service-port.ts';
import { vmSnapshots } from './snapshot/operations.ts';
import { vmUndos } from './undos.ts';

export const qemuDriver: GuestDriver = {
  type: 'qemu',
  label: 'VM',
  config: vmConfigRules,
  volumes: vmVolumes,
  snapshots: vmSnapshots,
  cloning: vmCloning,
  lifecycle: {
    ...vmRuntime,
    assertRunning: requireRunningVm,
    assertStartable: assertVmStartable,
    assertRemovable: assertVmRemovable,
    start: startVm,
    shutdown: shutDown,
    stop: stopVm,
    applyPending: vmPending.apply,
    kill: killVm,
    pause: (services, vmid) => withQmp(services, vmid, (qmp) => pauseIfRunning(qmp)),
    moveTarget(paths, vmid) {
      const move = switchInProgress({ paths }, vmid);
      return move && { key: String(move.disk), volid: String(move.volid) };
    },
    cachesWrites(paths, vmid, volumeName) {
      const qemu = vmProcess(paths, vmid);
      return qemu !== undefined && writesThroughPageCache(qemu.pid, volumeName);
    },
  },
  permissions: vmPermissions,
  commands: vmCommands,
  interfaces: agentInterfaces,
  connect: connectToVm,
  registerUndos: vmUndos,
};
