/** A `LiveSystem` for tests, on a sample machine. It records what it is asked to do. */
import type { Disk, Inventory } from '../../inventory/inventory.ts';
import type { Plan, Secrets } from '../../plan/plan.ts';
import type { LiveSystem } from '../live-system.ts';

const GiB = 1024 ** 3;

export const sampleDisk = (
  name: string,
  sizeGiB: number,
  model: string,
  serial: string,
  rest: Partial<Disk> = {},
): Disk => ({
  name,
  sizeBytes: sizeGiB * GiB,
  model,
  serial,
  udev: { DEVNAME: `/dev/${name}`, ID_MODEL: model, ID_SERIAL_SHORT: serial },
  contents: [],
  ...rest,
});

export const sampleInventory: Inventory = {
  bootMode: 'uefi',
  memoryBytes: 32 * GiB,
  cpu: { vendor: 'intel', virtualization: true },
  disks: [
    sampleDisk('nvme0n1', 476, 'Samsung SSD 980 PRO 512GB', 'S5GXNF0R100001'),
    sampleDisk('nvme1n1', 476, 'Samsung SSD 980 PRO 512GB', 'S5GXNF0R100002'),
    sampleDisk('sda', 3726, 'WDC WD40EFRX-68N32N0', 'WD-WCC7K0000001', {
      contents: [{ type: 'vfat' }, { type: 'ntfs', name: 'Photos' }],
    }),
    sampleDisk('sdb', 15, 'SanDisk Ultra', '4C530001', {
      contents: [{ type: 'iso9660', name: 'RYOKAN' }],
      unavailable: 'medium',
    }),
  ],
  interfaces: [
    {
      name: 'eno1',
      mac: '52:54:00:00:00:01',
      carrier: false,
      udev: { INTERFACE: 'eno1', ID_NET_DRIVER: 'igb' },
    },
    {
      name: 'eno2',
      mac: '52:54:00:00:00:02',
      carrier: true,
      udev: { INTERFACE: 'eno2', ID_NET_DRIVER: 'igb' },
    },
  ],
  dhcp: {
    interface: 'eno2',
    cidr: '192.168.1.20/24',
    gateway: '192.168.1.1',
    dns: ['192.168.1.1'],
    hostname: 'pve1',
    domain: 'lab.internal',
  },
};

/** The inventory has its lease only after `requestLease`, as on a real machine. */
export function fakeSystem(inventory: Inventory = sampleInventory, overrides: Partial<LiveSystem> = {}) {
  const said: string[] = [];
  const calls: string[] = [];
  const installed: Array<{ plan: Plan; secrets: Secrets }> = [];
  let hasLease = false;
  const system: LiveSystem = {
    mediumFolder: '/nonexistent',
    log: (line) => void said.push(line),
    say: (line) => void said.push(line),
    sleep: async () => {},
    probe: async () => ({ ...inventory, dhcp: hasLease ? inventory.dhcp : undefined }),
    probeNetwork: () => system.probe(),
    useAddress: async ({ cidr }) => void calls.push(`address ${cidr}`),
    lookUpText: async () => undefined,
    findMedia: async () => ['/dev/sdb'],
    mountLabel: async () => undefined,
    setKeyboard: async (keyboard) => void calls.push(`keyboard ${keyboard}`),
    sendTestAlert: async ({ type }) => void calls.push(`alert ${type}`),
    async install(plan, secrets, onProgress) {
      installed.push({ plan, secrets });
      onProgress({ fraction: 1, text: { en: 'Finishing', ja: '終了処理' } });
      return { machineId: 'f'.repeat(32), sshHostKeys: { ed25519: 'ssh-ed25519 AAAA' } };
    },
    ...overrides,
    async requestLease() {
      const server = (await overrides.requestLease?.()) ?? {};
      hasLease = true;
      return server;
    },
  };
  return { system, said, calls, installed };
}

export const sampleAnswer = `[global]
country = "jp"
keyboard = "jp"
timezone = "Asia/Tokyo"
fqdn = "pve1.lab.internal"
mailto = "ops@lab.internal"
root-password = "correct horse"

[network]
source = "from-dhcp"

[disk-setup]
filesystem = "ext4"
disk-list = ["nvme0n1"]
`;
