import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { PciHost } from '../../../host/hardware/pci-binding.ts';
import { dataPaths } from '../../../host/paths.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import type { Locks } from '../../../tasks/locks.ts';
import { reservePciDevices } from './host-devices.ts';
import { reservedPci } from './pci-reservation.ts';

const [first, second, sibling] = ['0000:01:00.0', '0000:02:00.0', '0000:02:00.1'] as const;
let root: string;
let services: ReturnType<typeof testServices>;
const heldLocks = new Set<string>();
const inDevice = (address: string, path: string) => join(root, 'bus/pci/devices', address, path);

function put(path: string, text = ''): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-devices-'));
  heldLocks.clear();
  let queue: Promise<unknown> = Promise.resolve();
  const locks: Locks = {
    with(_name, work) {
      const result = queue.then(work);
      queue = result.catch(() => {});
      return result;
    },
    holder: (name) => (heldLocks.has(name) ? 'UPID:test' : undefined),
  };
  services = testServices({ paths: dataPaths(root), locks });
  mkdirSync(services.paths.qemuRun, { recursive: true });
  for (const address of [first, second, sibling]) {
    const group = join(root, 'kernel/iommu_groups', address === first ? '1' : '2');
    for (const name of ['class', 'vendor', 'device']) put(inDevice(address, name), '0x1234');
    put(join(group, 'devices', address));
    symlinkSync(group, inDevice(address, 'iommu_group'));
  }
  const entries = [first, second].map(
    (path, index) => `\tmap node=pve1,path=${path},id=1234:1234,iommugroup=${index + 1}\n`,
  );
  await services.store.commit([], [{ path: 'mapping/pci.cfg', text: `cards\n${entries.join('')}` }], {
    author: 'test',
  });
});
afterEach(() => rmSync(root, { recursive: true }));

/** Reserves a device as a start does, before QEMU runs, and returns its address. */
async function reserve(vmid: number, hostpci0: string): Promise<string | undefined> {
  heldLocks.add(`qemu-${vmid}`);
  const host: PciHost = {
    sys: root,
    loadDriver: async () => {},
    write: (path) => put(join(dirname(path), 'available_instances'), '0'),
  };
  const start = { services, vmid, config: { hostpci0 }, user: { uid: 0, gid: 0 }, context: testTask() };
  return (await reservePciDevices(start, host))[0]?.addresses[0];
}

test('gives parallel starts different devices of a mapping', async () => {
  expect(await Promise.all([100, 101].map((vmid) => reserve(vmid, 'mapping=cards')))).toEqual([
    first,
    second,
  ]);
  await expect(reserve(102, 'mapping=cards,force=1')).rejects.toThrow('in use by VM 100');
  await expect(reserve(102, sibling)).rejects.toThrow('in use by VM 101');
});

test('creates mediated devices on the parents that have capacity', async () => {
  for (const address of [first, second])
    put(inDevice(address, 'mdev_supported_types/small/available_instances'), '1');
  const option = 'mapping=cards,mdev=small';
  expect(await Promise.all([100, 101].map((vmid) => reserve(vmid, option)))).toEqual([first, second]);
  await expect(reserve(102, option)).rejects.toThrow('no free mediated device');
});

test('releases the reservation of a VM that has exited before it reuses the device', async () => {
  await reserve(100, first);
  heldLocks.clear();
  expect(await reserve(101, first)).toBe(first);
  expect(reservedPci(services.paths, 100)).toEqual({});
});

test.each([
  ['ata1/host0/target0/0/block/sdzz/sdzz1/holders/md0', 'sdzz1 is used by md0'],
  ['nvme/nvme90/nvme90n1/holders/dm-3', 'nvme90n1 is used by dm-3'],
  ['nvme/nvme92/nvme91c92n1/size', 'nvme91n1 is used by md1'],
  ['net/test0/upper_vmbr0', 'test0 is used by vmbr0'],
  ['net/lo/mtu', 'lo has the address'],
  ['some-uuid/mdev_type', 'mediated device some-uuid'],
])('takes a device with %s only with force=1', async (path, reason) => {
  put(join(root, 'class/block/nvme91n1/holders/md1'));
  put(inDevice(first, path));
  await expect(reserve(100, first)).rejects.toThrow(reason);
  expect(await reserve(101, 'mapping=cards')).toBe(second);
  expect(await reserve(100, `${first},force=1`)).toBe(first);
});

test('takes a device whose disks and interfaces are idle', async () => {
  put(inDevice(first, 'nvme/nvme90/nvme90n1/nvme90n1p1/size'));
  put(inDevice(first, 'net/test0/mtu'));
  expect(await reserve(100, first)).toBe(first);
});

test('refuses a physical function while another VM has one of its virtual functions', async () => {
  symlinkSync(`../${second}`, inDevice(first, 'virtfn0'));
  await reserve(100, second);
  await expect(reserve(101, first)).rejects.toThrow('in use by VM 100');
});
