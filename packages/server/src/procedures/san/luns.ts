/** Lists the LUNs of this node with their contents and users. */
import type { SanLun } from '@ryokan/api/methods/storage/san.ts';
import { findAttachedGuest } from '../../guests/core/config/attached-devices.ts';
import { missingToolText } from '../../host/process/tools.ts';
import type { Services } from '../../node/services.ts';
import { allStorages, consumerOf, stackOnLun } from '../../storage/hardware/san/configured.ts';
import { localUserOf, readContents, readWriters } from '../../storage/hardware/san/contents.ts';
import { type AssessedLun, assessLuns } from '../../storage/hardware/san/report.ts';
import {
  attribute,
  blockFolder,
  devicesOf,
  kernelNameOf,
  type SanDevice,
  stablePathOf,
} from '../../storage/hardware/san/topology.ts';
import { lvmReport } from '../../storage/tools/lvm.ts';
import { mapConcurrent } from '../../util/map-concurrent.ts';

export async function listLuns(services: Services, isWanted = (_lun: SanDevice) => true): Promise<SanLun[]> {
  const assessed = (await assessLuns(services)).assessed.filter(({ lun }) => isWanted(lun));
  if (assessed.length === 0) return [];
  const rows = missingToolText('pvs') ? [] : await lvmReport('pvs', ['pv_name', 'vg_name']);
  const groups = new Map(rows.map((row) => [kernelNameOf(row.pv_name), row.vg_name]));
  const writers = readWriters();
  const storages = allStorages(services);
  const describe = async (one: AssessedLun): Promise<SanLun> => {
    const { lun, health } = one;
    const vgname = stackOnLun(lun)
      .map((device) => groups.get(device))
      .find(Boolean);
    const consumer =
      consumerOf(storages, lun) ?? storages.find(({ properties }) => vgname && properties.vgname === vgname);
    const isDown = health.state === 'failed';
    const guests = await Promise.all(
      devicesOf(lun).map((device) => findAttachedGuest(services, `/dev/${device}`)),
    );
    return {
      ...identityOf(one),
      ...(vgname ? { usage: 'lvm' as const, vgname, detail: `LVM (${vgname})` } : await usageOf(lun, isDown)),
      'used-by-storage': consumer?.storage,
      'used-by-guest': guests.find(Boolean),
      'used-by-process': consumer || isDown ? undefined : await localUserOf(lun, writers),
    };
  };
  const luns: SanLun[] = [];
  await mapConcurrent(assessed.length, 4, async (index) => {
    const one = assessed[index];
    if (one) luns[index] = await describe(one);
  });
  return luns;
}

export const unreadable = 'unreadable';

async function usageOf(
  { device, size }: SanDevice,
  isDown: boolean,
): Promise<Pick<SanLun, 'usage' | 'detail'>> {
  const found = isDown ? [unreadable] : await readContents(`/dev/${device}`, size).catch(() => [unreadable]);
  return found.length === 0 ? { usage: 'unused' } : { usage: 'other', detail: found.join(', ') };
}

function identityOf({
  lun,
  health: { native, ...health },
  multipath,
  pathList,
}: AssessedLun): Omit<SanLun, 'usage'> {
  const { device = '', target, unit = '' } = lun.paths[0] ?? {};
  const read = (name: string) =>
    attribute(blockFolder(native ? lun.device : device), 'device', name) || undefined;
  const number = Number(unit.split('.').at(-1));
  return {
    ...health,
    size: lun.size,
    devpath: `/dev/${lun.device}`,
    'by-id': kernelNameOf(stablePathOf(lun)) === '' ? undefined : stablePathOf(lun),
    transport: lun.transport,
    vendor: read('vendor'),
    model: read('model'),
    // The SCSI page with the serial number has a header of four bytes.
    serial: read('serial') ?? read('vpd_pg80')?.slice(4).replaceAll('\0', '').trim(),
    multipath,
    ...(native ? { 'nvme-subsystem': target, 'nvme-nsid': number } : {}),
    ...(lun.transport === 'iscsi' ? { 'iscsi-target': target, 'iscsi-lun': number } : {}),
    'path-list': pathList,
  };
}
