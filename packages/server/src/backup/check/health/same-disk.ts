/** Health findings for guests that one disk failure would destroy together with their backups. */

import { type AnyText, msg } from '@ryokan/api/text.ts';
import { sectionValue } from '../../../config-store/documents/section-document.ts';
import { type Finding, finding } from '../../../host/health-check.ts';
import { addStorageRemedy, firstStorage, isDefaultJob } from '../../core/default-job.ts';
import type { Protection } from '../protection/protection.ts';

/** Returns why the default job is still on the system disk, if there is more to say than "add a storage". */
export type DefaultJobRemedy = () => Promise<AnyText | undefined>;

export async function sameDiskFindings(
  protections: readonly Protection[],
  remedyOf?: DefaultJobRemedy,
): Promise<Finding[]> {
  const remedy = protections.some(reliesOnSystemDisk) && ((await remedyOf?.()) ?? addStorageRemedy);
  const byStorage = new Map<string, number[]>();
  for (const protection of protections) {
    const { guest, storagesAtRisk } = protection;
    for (const storage of new Set([
      ...storagesAtRisk,
      ...(reliesOnSystemDisk(protection) ? [firstStorage] : []),
    ]))
      byStorage.set(storage, [...(byStorage.get(storage) ?? []), guest.vmid]);
  }
  return [...byStorage].map(([storage, vmids]) => {
    if (storage === firstStorage && remedy) return systemDiskFinding(vmids, remedy);
    const text = msg`[health.sameDisk] Backups on storage '${storage}' are on the same disk or Ceph cluster as their guests.`;
    return finding(`backups-same-disk-${storage}`, 'warning', text, {
      subject: `storage/${storage}`,
      guests: vmids,
      remedy: msg`[health.sameDiskRemedy] Back up to another disk or machine, so that one failure cannot destroy both.`,
    });
  });
}

/** True before the first backup too, so that the user does not take the default job for enough protection. */
const reliesOnSystemDisk = ({ jobs }: Protection): boolean =>
  jobs.length > 0 &&
  jobs.every(
    (job) =>
      isDefaultJob(job.id) && sectionValue(job, 'storage') === firstStorage && !sectionValue(job, 'copy-to'),
  );

const systemDiskFinding = (vmids: readonly number[], remedy: AnyText): Finding =>
  finding(
    `backups-same-disk-${firstStorage}`,
    'warning',
    msg`[health.defaultJobOnSystemDisk] The default backup job writes to storage 'local'. Its backups will not survive a failure of the system disk.`,
    {
      subject: `storage/${firstStorage}`,
      guests: vmids,
      remedy,
    },
  );
