/**
 * Tasks for cloning VMs, converting them to templates and moving disks. The daemon runs the checks, and a
 * worker does the work.
 */

import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  qemuClone,
  qemuFeature,
  qemuMoveDisk,
  qemuRescan,
  qemuTemplate,
} from '@ryokan/api/methods/qemu/qemu-copy.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { addToPool } from '../../../access/pools.ts';
import { type ClonePlan, isLinkable } from '../../../guests/core/copy/clone.ts';
import { reassignDisk } from '../../../guests/core/copy/reassign.ts';
import { makeTemplate, planTemplateConversion } from '../../../guests/core/copy/template.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import type { Services } from '../../../guests/core/services.ts';
import { cloneVm, planVmClone } from '../../../guests/qemu/copy/clone.ts';
import { disksOf } from '../../../guests/qemu/copy/guest-disks.ts';
import { moveDisk, planMove } from '../../../guests/qemu/copy/move-disk.ts';
import { qemuDriver } from '../../../guests/qemu/driver.ts';
import { qemuVersion } from '../../../guests/qemu/qemu-facts.ts';
import { canSnapshot } from '../../../guests/qemu/snapshot/disks.ts';
import { rescanDisks } from '../../../guests/rescan.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizeVmDevices } from '../../policy/qemu-permissions.ts';
import { checkClone, checkMove, parseDiskMoveRequest, storagesOf } from '../guests/guest-copy.ts';

export function qemuCopyHandlers(table: HandlerTable, services: Services): void {
  cloneHandler(table, services);
  moveHandler(table, services);
  table.onTask(qemuTemplate, {
    async check({ vmid, disk }) {
      await planTemplateConversion(services, qemuDriver, vmid, disk);
    },
    run: ({ vmid, disk }, task) => makeTemplate(services, qemuDriver, vmid, disk, task.user, task),
  });
  table.onTask(qemuRescan, {
    check({ vmid }, call) {
      call.authorize(vmid === undefined ? '/vms' : `/vms/${vmid}`, ['VM.Config.Disk']);
      if (vmid !== undefined) readGuest(services.store, 'qemu', services.settings.node, vmid);
    },
    run: (params, task) => {
      const administers = (storage: string) =>
        services.access.privileges(task.user, `/storage/${storage}`).has('Datastore.Allocate');
      return rescanDisks(qemuDriver, services, { ...params, administers }, task);
    },
  });
  table.on(qemuFeature, async ({ vmid, feature, snapname }) => ({
    hasFeature: (await hasFeature(services, vmid, feature, snapname)) ? (1 as const) : (0 as const),
    nodes: [services.settings.node],
  }));
}

function cloneHandler(table: HandlerTable, services: Services): void {
  const { paths } = services;
  table.onTask(qemuClone, {
    check: (params, call) =>
      checkClone(services, 'qemu', params, call, async () =>
        authorizeClone(call, await planVmClone(services, params)),
      ),
    async run(params, task) {
      const version = await qemuVersion(join(paths.run, 'qemu-version'));
      const limitFor = bandwidthLimitFor(services, task.user, 'clone', params.bwlimit);
      await cloneVm(services, params, { qemuVersion: version, limitFor }, task);
      task.keep();
      if (params.pool !== undefined) await addToPool(services.store, params.pool, params.newid, task.user);
    },
  });
}

/**
 * Checks that the caller may allocate space for each new disk and for memory state, and may use the clone's
 * bridges and mapped devices. ISO images and snippets need no check, because a user who may clone a VM may
 * see its contents.
 */
function authorizeClone(call: Call, plan: ClonePlan): void {
  const storages = new Set(storagesOf(plan));
  const { vmstatestorage } = plan.properties;
  if (vmstatestorage !== undefined) storages.add(vmstatestorage);
  for (const storage of storages) call.authorize(`/storage/${storage}`, ['Datastore.AllocateSpace']);
  authorizeVmDevices(call, plan.properties);
}

function moveHandler(table: HandlerTable, services: Services): void {
  const moveRequestOf = (params: ParamsOf<typeof qemuMoveDisk>) =>
    parseDiskMoveRequest({ ...params, targetDisk: params['target-disk'] });
  table.onTask(qemuMoveDisk, {
    check: (params, call) =>
      checkMove(services, qemuDriver, moveRequestOf(params), call, (request) => planMove(services, request)),
    async run(params, task) {
      const moveRequest = moveRequestOf(params);
      if (moveRequest.kind === 'reassign') return reassignDisk(services, qemuDriver, moveRequest, task);
      await moveDisk(
        services,
        moveRequest,
        bandwidthLimitFor(services, task.user, 'move', params.bwlimit),
        task,
      );
    },
  });
}

async function hasFeature(
  services: Services,
  vmid: number,
  feature: 'snapshot' | 'clone' | 'copy',
  snapname: string | undefined,
): Promise<boolean> {
  const { file } = readGuest(services.store, 'qemu', services.settings.node, vmid);
  const properties = snapname === undefined ? file.properties : file.snapshots[snapname];
  if (!properties)
    throw new RyokanError(
      'not-found',
      msg('snapshot.missing')`snapshot '${String(snapname)}' does not exist`,
    );
  if (feature === 'snapshot') return canSnapshot(services, vmid, properties);
  for (const disk of disksOf(properties)) {
    if (feature === 'clone') {
      if (!(await isLinkable(services, qemuDriver, disk, snapname))) return false;
      continue;
    }
    if (snapname === undefined) continue;
    const { format } = await services.storage.info(disk.volid);
    const { capabilities } = await services.storage.driver(parseVolumeId(disk.volid).storage);
    if (!capabilities.snapshot.includes(format)) return false;
  }
  return true;
}
