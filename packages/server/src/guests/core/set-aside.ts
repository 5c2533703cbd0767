/**
 * Sets aside a volume that nothing may delete without asking. Only an explicit request removes or attaches such a
 * volume: rescans and `--destroy-unreferenced-disks` skip it, whichever guest has its VMID.
 */
import { formatVolumeId, parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import type { Text } from '@ryokan/api/text.ts';
import { assertNotDryRun } from '../../config-store/dry-run.ts';
import {
  hasSetAsideName,
  type SetAsideRecord,
  SetAsideRecords,
  setAsideFileName,
} from '../../storage/deletion/set-aside-records.ts';
import { imageExtension, imagePrefix } from '../../storage/images/image-names.ts';
import type { ConfigProperties } from './config/config-file.ts';
import type { GuestServices } from './guest-services.ts';
import { type GuestType, guestOwner, salvageGuest } from './guest-store.ts';
import { identityOf } from './identity.ts';

export interface SetAsideOptions {
  readonly reason: Text;
  /** Renames the volume together with its snapshots, so that its name can be reused. It must not be open. */
  readonly freeName?: boolean;
  /** The guest that the volume belonged to. Defaults to the guest that has the volume's VMID now. */
  readonly guest?: SetAsideRecord['guest'];
}

type Services = Pick<GuestServices, 'store' | 'storage' | 'settings'>;

/** Returns the ID that the volume has afterwards. `Volume.setAside` reports the record. */
export async function setAsideVolume(
  services: Services,
  volid: string,
  { reason, freeName = false, guest }: SetAsideOptions,
): Promise<string> {
  assertNotDryRun(`a change of '${volid}'`);
  const { storage, name } = parseVolumeId(volid);
  const { vmid, format, setAside } = await services.storage.info(volid);
  const records = () =>
    new SetAsideRecords(services.store, services.settings.node, services.storage.config(storage));
  const owner = guest ?? setAside?.guest ?? presentGuest(services, vmid);
  const record = { reason, time: Math.floor(Date.now() / 1000), ...(owner ? { guest: owner } : {}) };
  const image = parseVolumeName(name);
  if (!freeName || image.kind !== 'image' || hasSetAsideName(name)) {
    await records().write(volid, record);
    return volid;
  }
  const file = setAsideFileName(imagePrefix(format), image.vmid, imageExtension(image.file));
  // Write the record first, so that a crash cannot leave a renamed volume without its reason.
  await records().write(formatVolumeId(storage, image.folder ? `${image.vmid}/${file}` : file), record);
  return services.storage.rename(volid, image.vmid, { name: file, withSnapshots: true });
}

export const describeGuest = (type: GuestType, properties: ConfigProperties): SetAsideRecord['guest'] => ({
  type,
  uid: identityOf(properties).uid,
  name: properties.name ?? properties.hostname,
});

function presentGuest({ store }: Services, vmid: number | undefined): SetAsideRecord['guest'] {
  const owner = vmid === undefined ? undefined : guestOwner(store, vmid);
  if (!owner || vmid === undefined) return undefined;
  return describeGuest(owner.type, salvageGuest(store, owner.type, owner.node, vmid).file.properties);
}
