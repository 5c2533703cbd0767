/** A snapshot for tests, with names that need escaping. */
import type { Snapshot } from '../snapshot.ts';

export const sampleSnapshot = (time = 1_700_000_000): Snapshot => ({
  time,
  node: 'pve1',
  cluster: 'office',
  values: {
    uptime: 60,
    cpustat: { cpu: 0.25, user: 700, avg1: Number.NaN },
    nics: { 'eth0.5': { receive: 10, type: 'virtual' } },
  },
  guests: [
    {
      type: 'qemu',
      vmid: 100,
      name: '123',
      values: { name: '123', pid: 7, mem: 64, lock: undefined, blockstat: { scsi0: { rd_bytes: 512 } } },
    },
    { type: 'lxc', vmid: 101, name: 'a b,c=d\\\n', values: { name: 'a "b"\\\n', tags: '', netin: 5 } },
  ],
  storages: [{ storage: 'local', type: 'dir', values: { type: 'dir', used: 3 } }],
});
