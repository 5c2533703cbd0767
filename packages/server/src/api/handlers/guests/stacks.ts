/** Handlers for the services and files of stacks. */

import {
  stackApply,
  stackFiles,
  stackLogs,
  stackPreview,
  stackRestart,
  stackStatus,
} from '@ryokan/api/methods/guests/stacks.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { forgetImageCheck } from '../../../guest-updates/state.ts';
import { guestOwner } from '../../../guests/core/guest-store.ts';
import { deploy, onlyForwards } from '../../../launch/stack/deploy.ts';
import {
  listServices,
  previewChange,
  readLogs,
  requireStack,
  restartService,
} from '../../../launch/stack/queries.ts';
import { readProjectFiles } from '../../../launch/stack/staging.ts';
import { planSnapshot } from '../../../launch/stack/way-back.ts';
import type { Services } from '../../../node/services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { registryClient } from '../../policy/url-policy.ts';

export function stackHandlers(table: HandlerTable, services: Services): void {
  const authorizeRoot = (vmid: number, call: Call) => {
    if (guestOwner(services.store, vmid)?.type === 'qemu')
      call.authorize(`/vms/${vmid}`, ['VM.GuestAgent.Unrestricted']);
  };
  const openAsRoot = (vmid: number, call: Call) => {
    authorizeRoot(vmid, call);
    return requireStack(services, vmid, call.signal);
  };
  table.on(stackStatus, async ({ vmid }, call) => ({
    services: await listServices(requireStack(services, vmid, call.signal), call),
  }));
  table.on(stackFiles, ({ vmid }, call) => readProjectFiles(openAsRoot(vmid, call)));
  table.on(stackLogs, async (params, call) => ({
    text: await readLogs(openAsRoot(params.vmid, call), params),
  }));
  table.on(stackPreview, (params, call) => previewChange(openAsRoot(params.vmid, call), call, params), {
    plan: ({ vmid }, call) => void openAsRoot(vmid, call),
  });
  table.onTask(stackRestart, {
    check: ({ vmid }, call) => void openAsRoot(vmid, call),
    plan: ({ vmid, service }) => void skipInDryRun(`restarts the service ${service} of stack ${vmid}`),
    run: ({ vmid, service }, task) => restartService(requireStack(services, vmid, task.signal), service),
  });
  table.onTask(stackApply, {
    async check(params, call) {
      const { vmid } = params;
      const snapshot = params.snapshot !== false && !onlyForwards(params);
      if (snapshot) call.authorize(`/vms/${vmid}`, ['VM.Snapshot']);
      // An interrupted change may have left the guest stopped.
      if (params.resume) return authorizeRoot(vmid, call);
      const stack = openAsRoot(vmid, call);
      if (snapshot) await planSnapshot(stack);
    },
    plan: ({ vmid }) =>
      void skipInDryRun(`pulls images, and stops, changes and starts the services of stack ${vmid}`),
    async run({ vmid, ...request }, task) {
      await forgetImageCheck(services.store, vmid);
      const stack = request.resume ? { services, vmid } : requireStack(services, vmid);
      return deploy(stack, registryClient(services, task), request, task);
    },
  });
}
