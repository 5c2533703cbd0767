/** Explains why a UEFI VM will not find its boot disk. */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { uefiBootsFrom } from '@ryokan/api/start-obstacles.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ChangeContext } from '../../core/guest-services.ts';
import { bootIndexes } from '../command-line/boot-order.ts';

/** This is not a task warning, which some clients treat as a failure, because the VM may boot from another device. */
export function logUnreadableBootDisk(config: QemuConfig, context: Pick<ChangeContext, 'log'>): void {
  if (config.bios !== 'ovmf' || uefiBootsFrom(config.scsihw)) return;
  const disk = [...bootIndexes(config).keys()].find((key) => key.startsWith('scsi'));
  if (disk === undefined) return;
  context.log(
    msg`[qemu.uefiController] the UEFI firmware has no driver for the SCSI controller '${config.scsihw ?? 'lsi'}' and cannot boot from ${disk}. Set 'scsihw' to virtio-scsi-single, or attach the disk to SATA`,
  );
}
