/** Lists volumes, and adds to what their driver reports the records that the nodes keep about them. */

import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { withPreloadedGuests } from '../../../config-store/preloaded.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { SetAsideRecords } from '../../deletion/set-aside-records.ts';
import { fileNameOf, StagedVolumes } from '../../deletion/staged-volumes.ts';
import { withVolumeIdInErrors } from '../../images/volume-ids.ts';
import type { VolumeInfo } from '../driver.ts';
import type { Volume, VolumeFilter } from '../manager.ts';
import { failedVerifications, type ManagerContext, resolveVolume, setAsideRecords } from './context.ts';

export async function list(
  manager: ManagerContext,
  storage: string,
  filter: VolumeFilter = {},
): Promise<Volume[]> {
  const driver = await manager.driver(storage);
  const { content, vmid, reread } = filter;
  // Drivers list VM and container disks together. Only the type of the owning guest distinguishes them.
  const driverContent = content === 'rootdir' ? 'images' : content;
  const listing = async () => {
    // Staged volumes may be created and removed during the listing.
    const staged = new StagedVolumes(manager.paths);
    const before = staged.fileNames();
    const all = await driver.list({ content: driverContent, vmid, ...(reread && { reread }) });
    const hidden = new Set([...before, ...staged.fileNames()]);
    return hidden.size === 0 ? all : all.filter(({ name }) => !hidden.has(fileNameOf(name)));
  };
  const infos = await manager.listings.run(JSON.stringify([storage, driverContent, vmid, reread]), listing);
  if (vmid === undefined && (content ?? 'backup') === 'backup')
    manager.backupIndex?.(storage).retain(infos, () => manager.configs().map((config) => config.storage));
  const guests = withPreloadedGuests(manager.store);
  const isContainer = (vmid: number) => isContainerVmid(guests, vmid);
  const records = setAsideRecords(manager, storage);
  const failed = failedVerifications(manager, storage).names();
  const volumes = infos
    .map((info) => volumeOf(storage, info, isContainer, records, failed))
    .filter(({ setAside }) => filter.withTrash || !setAside?.trash);
  if (content === undefined) return volumes;
  const wanted = filter.withContainers ? [content, 'rootdir'] : [content];
  return wanted.flatMap((type) => volumes.filter((volume) => volume.content === type));
}

export async function info(manager: ManagerContext, volid: string): Promise<Volume> {
  const { storage, driver, name } = await resolveVolume(manager, volid);
  const info = await withVolumeIdInErrors(volid, driver.info(name));
  const failed = failedVerifications(manager, storage).names();
  return volumeOf(
    storage,
    info,
    (vmid) => isContainerVmid(manager.store, vmid),
    setAsideRecords(manager, storage),
    failed,
  );
}

function isContainerVmid(store: ConfigStore, vmid: number): boolean {
  return store.get(catalog.guestClaim.path(vmid))?.text.startsWith('lxc ') ?? false;
}

function volumeOf(
  storage: string,
  info: VolumeInfo,
  isContainer: (vmid: number) => boolean,
  records: SetAsideRecords,
  failedVerifications: ReadonlySet<string>,
): Volume {
  const volid = formatVolumeId(storage, info.name);
  const parent = info.parent === undefined ? {} : { parent: formatVolumeId(storage, info.parent) };
  const ofContainer = info.content === 'images' && info.vmid !== undefined && isContainer(info.vmid);
  const failed = failedVerifications.has(info.name)
    ? { verified: 'failed' as const, spreadsDamage: info.verified !== 'failed' }
    : {};
  const volume = {
    ...info,
    volid,
    ...parent,
    ...failed,
    ...(ofContainer ? { content: 'rootdir' as const } : {}),
  };
  const setAside = records.find(info.name);
  return setAside ? { ...volume, setAside } : volume;
}
