import { expect, onTestFinished, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import { newConfigFile } from '../guests/core/config/config-file.ts';
import { protectionOf } from './guest-protection.ts';

test('reads no more documents for 100 guests than for one', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const get = vi.spyOn(bed.services.store, 'get');
  const readsFor = async (length: number) => {
    const guests = Array.from({ length }, (_, index) => {
      const vmid = 100 + index;
      const file = newConfigFile({ scsi0: `local:${vmid}/vm-${vmid}-disk-0.qcow2` });
      return { type: 'qemu' as const, node: 'pve1', vmid, file };
    });
    get.mockClear();
    expect(await protectionOf(bed.services, guests, false)).toHaveLength(length);
    return get.mock.calls.length;
  };
  const ofOne = await readsFor(1);
  expect(await readsFor(100)).toBeLessThanOrEqual(ofOne);
}, 60_000);
