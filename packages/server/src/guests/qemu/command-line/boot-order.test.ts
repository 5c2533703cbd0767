import { expect, test } from 'vitest';
import { withoutBootDevice } from './boot-order.ts';

test('removes the device from the boot order, and drops the boot key if it was the only device', () => {
  expect(withoutBootDevice({ boot: 'order=scsi0;net0', name: 'a' }, 'scsi0')).toEqual({
    boot: 'order=net0',
    name: 'a',
  });
  expect(withoutBootDevice({ boot: 'order=scsi0', name: 'a' }, 'scsi0')).toEqual({ name: 'a' });
});

test('leaves the boot order unchanged if it is in legacy format, is empty or lacks the device', () => {
  for (const boot of ['cdn', 'order=', 'order=scsi10;net0']) {
    expect(withoutBootDevice({ boot }, 'scsi1')).toEqual({ boot });
  }
});
