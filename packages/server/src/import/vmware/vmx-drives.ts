/** Finds the drives in a VMX file, and attaches them to controllers from which the guest can boot. */
import { uefiBootsFrom } from '@ryokan/api/start-obstacles.ts';
import type { Dictionary } from '../../storage/sources/vmware/dictionary.ts';
import { slotCounts } from '../drives.ts';

type Bus = keyof typeof slotCounts;

export interface VmxDrive {
  /** Name in the VMX file, such as `scsi0:1`. */
  readonly device: string;
  readonly kind: 'disk' | 'cdrom' | 'passthrough';
  readonly fileName: string;
  /** Model of the controller at the source, such as `lsisas1068` or `sata`. */
  readonly model: string;
  readonly isShared: boolean;
  /** The guest's writes are discarded at each power-off. */
  readonly isTransient: boolean;
}

export interface PlacedDrive extends VmxDrive {
  /** Config key. Undefined if all slots are taken. */
  readonly key: string | undefined;
}

export const isTrue = (value = ''): boolean => /^(?:true|yes|1)$/i.test(value);

/** Returns the names of the present devices that match, with `scsi0:2` before `scsi0:10`. */
export function presentDevices(vmx: Dictionary, pattern: RegExp): string[] {
  return [...vmx]
    .flatMap(([key, value]) =>
      key.endsWith('.present') && isTrue(value) ? [key.slice(0, -'.present'.length)] : [],
    )
    .filter((device) => pattern.test(device))
    .sort(new Intl.Collator('en', { numeric: true }).compare);
}

/** Returns the drives in boot order. */
export function drivesOf(vmx: Dictionary): VmxDrive[] {
  const devices = ['ide', 'scsi', 'sata', 'nvme'].flatMap((bus) =>
    presentDevices(vmx, new RegExp(`^${bus}\\d:\\d{1,3}$`)),
  );
  const preferred = (vmx.get('bios.hddorder') ?? '')
    .toLowerCase()
    .split(/[\s,]+/, 64)
    .filter((device) => devices.includes(device));
  return [...new Set([...preferred, ...devices])].map((device): VmxDrive => {
    const [controller = ''] = device.split(':');
    const setting = (key: string) => vmx.get(key)?.toLowerCase() ?? '';
    const type = setting(`${device}.devicetype`);
    return {
      device,
      kind: type.includes('cdrom')
        ? 'cdrom'
        : type.includes('passthru') && !type.includes('rdm')
          ? 'passthrough'
          : 'disk',
      fileName: vmx.get(`${device}.filename`) ?? '',
      model: controller.startsWith('scsi')
        ? setting(`${controller}.virtualdev`) || 'buslogic'
        : controller.slice(0, -1),
      isShared:
        setting(`${device}.sharing`) === 'multi-writer' ||
        ['virtual', 'physical'].includes(setting(`${controller}.sharedbus`)),
      isTransient: setting(`${device}.mode`).includes('nonpersistent'),
    };
  });
}

/**
 * PVSCSI is the only SCSI controller of VMware that QEMU has too, so the guest lacks a boot driver for the others.
 * Their disks move to SATA, or to IDE for Windows before Vista. Disks that do not fit there go to SCSI.
 */
export function placeVmxDrives(
  drives: readonly VmxDrive[],
  { efi, ostype }: { readonly efi: boolean; readonly ostype: string },
): { placed: PlacedDrive[]; scsihw: string } {
  const disks = drives.filter(({ kind }) => kind === 'disk');
  const universal: Bus = ['w2k', 'wxp', 'w2k3'].includes(ostype) ? 'ide' : 'sata';
  const busesFor = ({ kind, model }: VmxDrive): Bus[] => {
    if (kind === 'cdrom') return ['ide', 'sata', 'scsi'];
    const keepsScsi = model === 'pvscsi' && (!efi || uefiBootsFrom(model));
    return [keepsScsi ? 'scsi' : model === 'ide' ? 'ide' : universal, 'scsi', 'sata', 'virtio'];
  };
  const used = { ide: 0, sata: 0, scsi: 0, virtio: 0 };
  const placed = [...disks, ...drives.filter(({ kind }) => kind === 'cdrom')].map((drive) => {
    const bus = busesFor(drive).find((candidate) => used[candidate] < slotCounts[candidate]);
    return { ...drive, key: bus && `${bus}${used[bus]++}` };
  });
  const needsPvscsi = used.scsi > 0 && disks.some(({ model }) => model === 'pvscsi');
  return { placed, scsihw: needsPvscsi ? 'pvscsi' : 'virtio-scsi-single' };
}
