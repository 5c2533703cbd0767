/** Tells the user in a dry run that a snapshot would pause a guest for more than a few seconds. */
import { msg } from '@ryokan/api/text.ts';
import { isInDryRun, reportConsequences } from '../../../config-store/dry-run.ts';
import type { GuestDisk, GuestDriver } from '../driver.ts';
import type { GuestServices } from '../guest-services.ts';

export async function reportLongPause(
  services: GuestServices,
  { label, snapshots }: GuestDriver,
  vmid: number,
  disks: readonly GuestDisk[],
): Promise<void> {
  const seconds = isInDryRun() ? await snapshots.expectedLongPause?.(services, vmid, disks) : undefined;
  if (seconds === undefined) return;
  const detail = msg`[snapshot.pausedForCopy] its volumes are copied while it is paused`;
  reportConsequences([
    { action: 'pause', kind: 'guest', id: String(vmid), vmid, name: `${label} ${vmid}`, seconds, detail },
  ]);
}
