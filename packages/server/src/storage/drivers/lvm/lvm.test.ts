import { expect, it } from 'vitest';
import { qcow2VolumeSize } from './lvm.ts';

const mib = 1024 ** 2;

it.each([528 * 1024, mib, 3 * mib, 4 * 1024 * mib])(
  'sizes the volume for a qcow2 image of %d bytes in whole MiB, with space for metadata',
  (size) => {
    expect(qcow2VolumeSize(size) % mib).toBe(0);
    // The L2 tables need 16 bytes per 64 KiB cluster.
    expect(qcow2VolumeSize(size)).toBeGreaterThan(size + size / 4096);
  },
);
