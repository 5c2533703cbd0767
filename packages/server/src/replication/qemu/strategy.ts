/** VMs are replicated block by block, based on QEMU's dirty bitmaps. */
import type { GuestDisk } from '../../guests/core/driver.ts';
import { cloudInitDrives, disksOf } from '../../guests/qemu/copy/guest-disks.ts';
import { parseDrive } from '../../guests/qemu/drive-value.ts';
import type { ReplicationStrategy } from '../strategy.ts';
import { receiveDisks } from './receive.ts';
import { sendDisks } from './send.ts';

export const vmReplication: ReplicationStrategy = {
  volumesIn(properties) {
    const describe = ({ key, volid }: GuestDisk, isWritable: boolean) => ({
      key,
      volid,
      isWanted: parseDrive(key, properties[key] ?? '').replicate !== false,
      isWritable,
    });
    return [
      ...disksOf(properties).map((disk) => describe(disk, true)),
      ...cloudInitDrives(properties).map((drive) => describe(drive, false)),
    ];
  },
  send: sendDisks,
  receive: receiveDisks,
};
