/** Answers and machines for tests. */
import type { Answer, DiskSetup } from '../answer/answer.ts';
import type { Disk, Interface, Inventory } from '../inventory/inventory.ts';
import { formatProblem, problemsOf, type Result } from '../problem.ts';

export const sampleDisk = (name: string, sizeGiB = 500, more: Partial<Disk> = {}): Disk => ({
  name,
  sizeBytes: Math.round(sizeGiB * 1024 ** 3),
  model: 'Acme SSD',
  serial: `S-${name}`,
  udev: {
    ID_MODEL: 'Acme_SSD',
    ID_SERIAL: `Acme_SSD_S-${name}`,
    DEVLINKS: `/dev/disk/by-id/ata-Acme_SSD_S-${name}`,
  },
  contents: [],
  ...more,
});

export const sampleInterface = (number: number, more: Partial<Interface> = {}): Interface => ({
  name: `eno${number}`,
  mac: `52:54:00:00:00:a${number}`,
  carrier: true,
  udev: { ID_NET_NAME_MAC: `enx5254000000a${number}` },
  ...more,
});

export const sampleInventory = (more: Partial<Inventory> = {}): Inventory => ({
  bootMode: 'uefi',
  memoryBytes: 16 * 1024 ** 3,
  cpu: { vendor: 'intel', virtualization: true },
  disks: ['sda', 'sdb', 'sdc', 'sdd', 'sde'].map((name) => sampleDisk(name)),
  interfaces: [sampleInterface(1), sampleInterface(2)],
  dhcp: {
    interface: 'eno2',
    cidr: '192.0.2.20/24',
    gateway: '192.0.2.1',
    dns: ['192.0.2.1'],
    hostname: 'n2',
  },
  ...more,
});

export const sampleAnswer = (
  disks: Partial<DiskSetup> = { 'disk-list': ['sda'] },
  more: Partial<Answer> = {},
): Answer => ({
  global: {
    country: 'jp',
    keyboard: 'jp',
    timezone: 'Asia/Tokyo',
    fqdn: 'node1.example.com',
    mailto: 'admin@example.com',
    'root-password': 'correct horse',
  },
  network: { source: 'from-dhcp' },
  'disk-setup': { filesystem: 'ext4', ...disks },
  ...more,
});

/** Returns the problems in English, one per line. */
export const refusalOf = (result: Result<unknown>): string =>
  problemsOf(result)
    .map((problem) => formatProblem(problem))
    .join('\n');

export function accepted<Value>(result: Result<Value>): Value {
  if (!result.ok) throw new Error(refusalOf(result));
  return result.value;
}
