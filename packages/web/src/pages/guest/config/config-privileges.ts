/** Applies the privileges that the guest options declare, so that the UI offers what the server accepts. */
import { traitsOf } from '@ryokan/api/schema/traits/lookup.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import type { Guest } from '../../../api/rows.ts';
import { useSession } from '../../../api/session.ts';
import type { DeviceGroup } from './config-model.ts';

/** A representative config key for each device group, used to check the permission to add such a device. */
const keysOfGroups: Readonly<Partial<Record<DeviceGroup, string>>> = {
  disk: 'scsi0',
  efidisk: 'efidisk0',
  tpm: 'tpmstate0',
  network: 'net0',
  netDevice: 'net0',
  usb: 'usb0',
  pci: 'hostpci0',
  directory: 'virtiofs0',
  serial: 'serial0',
  audio: 'audio0',
  rng: 'rng0',
  watchdog: 'watchdog',
  numanode: 'numa0',
  mountpoint: 'mp0',
};

export interface MayEdit {
  readonly key: (key: string) => boolean;
  readonly group: (group: DeviceGroup) => boolean;
}

/** Returns functions that check whether the user may change a config key or a device group. */
export function useMayEdit(guest: Guest): MayEdit {
  const can = useCan();
  const isRoot = useSession()?.username === 'root@pam';
  const has = (privilege: string) => isRoot || canOnGuest(can, guest, privilege);
  const key = (name: string) => {
    const { privileges = [], affectsNode } = traitsOf(guest.type, name);
    return isRoot || (privileges.some(has) && (!affectsNode || can('/', 'Sys.Modify')));
  };
  return {
    key,
    group: (group) => {
      if (group === 'cdrom') return has('VM.Config.CDROM');
      if (group === 'cloudinit') return has('VM.Config.CDROM') && has('VM.Config.Cloudinit');
      return key(keysOfGroups[group] ?? group);
    },
  };
}
