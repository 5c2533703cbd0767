/** Extends a volume group after its LUNs were enlarged on the array. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Services } from '../../node/services.ts';
import { isForNode, isShared } from '../../storage/core/config/storage-config.ts';
import { driverHost } from '../../storage/core/driver-host.ts';
import { nodeNamesOf } from '../../storage/hardware/san/cluster-status.ts';
import { kernelNameOf } from '../../storage/hardware/san/topology.ts';
import { lvm, lvmReport } from '../../storage/tools/lvm.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { type SanClient, surveyNodes } from './rescan.ts';

export async function growStorage(services: Services, storage: string, client: SanClient, task: TaskContext) {
  const { store, paths, settings } = services;
  const config = services.storage.config(storage);
  const { vgname = '' } = config.properties;
  const nodes = isShared(config)
    ? nodeNamesOf(services).filter((node) => isForNode(config, node))
    : [settings.node];
  task.progress(0, msg`[san.checkingNodes] checking the LUN on every node`);
  const views = await surveyNodes(client, nodes, task);
  const disks = (await lvmReport('pvs', ['pv_name', 'vg_name'])).filter(
    (row) => vgname && row.vg_name === vgname,
  );
  const own = (views.find(({ node }) => node === settings.node)?.luns ?? []).filter(({ devpath }) =>
    disks.some((row) => kernelNameOf(row.pv_name) === kernelNameOf(devpath)),
  );
  if (own.length === 0)
    throw new RyokanError(
      'state',
      msg`[san.notOnLun] storage '${storage}' is not a volume group on a whole LUN of this node`,
    );
  for (const { wwid, size, devpath } of own) {
    // A node with the old size could not start a guest whose disk lies in the new space.
    const behind = views.find(({ luns }) => !luns.some((lun) => lun.wwid === wwid && lun.size === size));
    if (behind)
      throw new RyokanError(
        'state',
        msg`[san.otherSize] node '${behind.node}' does not see LUN ${wwid} with ${readableSize(size)}. Repair its paths first`,
      );
    const host = driverHost({ store, paths, node: settings.node }, storage);
    await host.exclusive(`lvm-${vgname}`, () => lvm('pvresize', [devpath]));
    task.log(msg`[san.grown] the storage uses all ${readableSize(size)} of LUN ${wwid}`);
  }
}
