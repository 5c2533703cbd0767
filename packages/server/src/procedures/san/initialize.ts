/** Decides whether a LUN may get a new volume group, and creates it. */
import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { SanLun } from '@ryokan/api/methods/storage/san.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { run } from '../../host/process/exec.ts';
import type { Services } from '../../node/services.ts';
import { thinPools } from '../../storage/core/config/scan.ts';
import { assertVolumeGroupNameUnused, wipeLengthBytes } from '../../storage/hardware/disks/prepare.ts';
import { dropStalePartitions } from '../../storage/hardware/san/contents.ts';
import {
  devicesOf,
  kernelNameOf,
  readSanDevices,
  type SanDevice,
} from '../../storage/hardware/san/topology.ts';
import { lvm, lvmReport } from '../../storage/tools/lvm.ts';
import { waitForUdev } from '../../storage/tools/udev.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { listLuns, unreadable } from './luns.ts';

export interface LunConsent {
  /** The WWID, as typed by the user who wants the LUN erased. */
  readonly erase?: string | undefined;
  readonly vgname?: string | undefined;
}

/** Returns true if the user has asked for the volume group that is on the LUN. */
export const keepsGroup = (lun: SanLun, { erase, vgname }: LunConsent): boolean =>
  erase === undefined && vgname !== undefined && lun.vgname === vgname;

function obstacleOf(lun: SanLun, consent: LunConsent): AnyText | undefined {
  const {
    wwid,
    detail = '',
    'used-by-storage': storage,
    'used-by-guest': vmid,
    'used-by-process': user,
  } = lun;
  if (storage !== undefined) return msg`[san.usedByStorage] LUN ${wwid} belongs to storage '${storage}'`;
  if (vmid !== undefined)
    return msg`[disk.attached] ${wwid} is attached to guest ${vmid}. Detach it from the guest first`;
  if (detail === unreadable)
    return msg`[san.unreadable] LUN ${wwid} cannot be read. Check its paths and the array`;
  if (keepsGroup(lun, consent)) return undefined;
  if (user !== undefined)
    return msg`[san.inUse] LUN ${wwid} is in use: ${user}. Stop, unmount or deactivate that first`;
  if (consent.erase !== undefined && consent.erase !== wwid)
    return msg`[san.wrongConfirmation] the confirmation is not the WWID of LUN ${wwid}`;
  if (lun.usage === 'unused' || consent.erase === wwid) return undefined;
  if (lun.vgname !== undefined)
    return msg`[san.holdsGroup] LUN ${wwid} holds the volume group '${lun.vgname}'. If no other cluster uses it, give that name as 'vgname' to keep its data, or the WWID as 'erase' to destroy it`;
  return detail.includes('VMFS')
    ? msg`[san.holdsVmfs] LUN ${wwid} is a VMware datastore (VMFS), and ESXi hosts may be running VMs from it. To destroy all of them, give the WWID as 'erase'`
    : msg`[san.holdsData] LUN ${wwid} is not empty (${detail}). To destroy its data, give the WWID as 'erase'`;
}

export function assertLunAvailable(lun: SanLun, consent: LunConsent): void {
  const obstacle = obstacleOf(lun, consent);
  if (obstacle !== undefined) throw new RyokanError('state', obstacle);
}

/** Throws if an existing volume group is unusable, and warns about the parts that the storage will not cover. */
export async function checkKeptGroup(group: string, lunCount: number, task: TaskContext): Promise<void> {
  const row = (await lvmReport('vgs', ['vg_name', 'vg_attr', 'pv_count'])).find(
    ({ vg_name }) => vg_name === group,
  );
  if (row?.vg_attr[2] === 'x')
    throw new RyokanError(
      'state',
      msg`[san.groupExported] the volume group is exported. Run 'vgimport ${group}' on a host that is connected to it`,
    );
  if (Number(row?.pv_count) > lunCount)
    task.warn(
      msg`[san.furtherDisks] The volume group '${group}' has further physical volumes. Make sure that all nodes reach them with redundant paths.`,
    );
  for (const { lv } of await thinPools(group))
    task.warn(
      msg`[san.thinPool] Nodes cannot share the thin pool '${lv}', so this storage does not show its disks. To use them, run 'lvchange -ay ${group}/${lv}' on a single node, and add an LVM-thin storage for that node.`,
    );
}

export const absentError = (wwid: string) =>
  new RyokanError('not-found', msg`[san.absent] this node does not see LUN ${wwid}`);

/** Returns the LUN behind a path in /dev. */
export function requireLunAt(path: string): SanDevice {
  const lun = readSanDevices().find((candidate) => devicesOf(candidate).includes(kernelNameOf(path)));
  if (!lun) throw absentError(path);
  return lun;
}

/** Checks the LUN again under a cluster lock, erases it if `erase` is its WWID, and creates the volume group. */
export async function initializeLun(
  services: Services,
  {
    wwid,
    group,
    erase,
  }: { readonly wwid: string; readonly group: string; readonly erase?: string | undefined },
  task: TaskContext,
): Promise<void> {
  const initialize = async (assertHeld: () => void) => {
    const found = readSanDevices().find((lun) => lun.wwid === wwid);
    if (!found) throw absentError(wwid);
    const path = `/dev/${found.device}`;
    // While the device is open, the kernel cannot give its name to another disk.
    const handle = await open(path, 'r');
    try {
      const [lun] = await listLuns(services, (other) => other.wwid === wwid && other.device === found.device);
      if (!lun) throw absentError(wwid);
      assertLunAvailable(lun, { erase });
      if (lun.vgname !== group) await assertVolumeGroupNameUnused(group);
      task.signal.throwIfAborted();
      assertHeld();
      if (lun.usage !== 'unused') {
        await run('wipefs', ['--all', '--force', path]);
        await run('blkdiscard', [
          '--zeroout',
          '--force',
          '--length',
          String(Math.min(wipeLengthBytes, lun.size)),
          path,
        ]);
        await waitForUdev();
        task.log(msg`[disk.wiped] wiped ${wwid} (${lun.detail ?? ''})`);
      }
      await dropStalePartitions(found);
      // Without --yes, LVM refuses a signature that another host has written in the meantime.
      await lvm('vgcreate', ['--setautoactivation', 'n', group, path]);
      task.log(msg`[disk.groupCreated] created volume group '${group}' on ${path} (${wwid})`);
    } finally {
      await handle.close();
    }
  };
  await withClusterLock(services.store, 'san-initialize', initialize, {
    node: services.settings.node,
    signal: task.signal,
  });
}
