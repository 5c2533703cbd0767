import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, onTestFinished, test } from 'vitest';
import { requireQemuConfig } from '../../guests/qemu/config.ts';
import { parseDictionary } from '../../storage/sources/vmware/dictionary.ts';
import { damaged, memoryFiles } from '../../storage/sources/vmware/testing/memory-files.ts';
import { descriptorText, vmxText, writeVm } from '../../storage/sources/vmware/testing/vm-files.ts';
import { describeVm } from './description.ts';
import { openFolderSource } from './folder-source.ts';
import { loadVm } from './vm.ts';

/** The disk `N.vmdk` has N + 1 sectors. */
const descriptors = Object.fromEntries(
  Array.from({ length: 60 }, (_, index) => [
    `${index}.vmdk`,
    descriptorText('VMFS', (index + 1) * 512, 'data'),
  ]),
);
const disks = (devices: readonly string[]): string =>
  devices
    .map((device, index) =>
      vmxText({ [`${device}.present`]: 'TRUE', [`${device}.fileName`]: `${index}.vmdk` }),
    )
    .join('');
const scsiDisks = (count: number) => disks(Array.from({ length: count }, (_, unit) => `scsi0:${unit}`));

async function described(...parts: (string | Buffer)[]) {
  const vmx = Buffer.concat(['memsize = 512\n', ...parts].map((part) => Buffer.from(part)));
  const vm = await loadVm(memoryFiles({ ...descriptors, 'a.vmx': vmx }), 'a.vmx');
  const description = describeVm({ id: 'a', name: 'a', type: 'qemu', power: 'off' }, vm, () => 'store');
  expect(() => requireQemuConfig(description.config, 100)).not.toThrow();
  return { ...description, blockers: description.notes.filter(({ level }) => level === 'blocker') };
}

const windows = vmxText({
  displayName: 'file server',
  guestOS: 'windows2019srvNext-64',
  NUMVCPUS: '8',
  'cpuid.coresPerSocket': '4',
  firmware: 'efi',
  'uefi.secureBoot.enabled': 'TRUE',
  'vtpm.present': 'TRUE',
  'uuid.bios': '42 01 02 03 04 05 06 07-08 09 0a 0b 0c 0d 0e 0f',
  'pciPassthru0.present': 'TRUE',
  'scsi0:5.present': 'FALSE',
  'scsi0:5.fileName': 'removed.vmdk',
  'ethernet2.present': 'true',
  'ethernet2.virtualDev': 'e1000e',
  'ethernet2.addressType': 'static',
  'ethernet2.address': '00:50:56:00:00:01',
  'ethernet2.generatedAddress': '00:0c:29:00:00:02',
  'ethernet2.networkName': 'DMZ',
  'ethernet2.startConnected': 'FALSE',
});

test('maps the firmware, identity and network of a Windows VM', async () => {
  const { config, nics, notes, blockers } = await described(windows, scsiDisks(1));
  expect(config).toMatchObject({
    name: 'file-server',
    'display-name': 'file server',
    ostype: 'win11',
    cores: '4',
    sockets: '2',
    memory: '512',
    bios: 'ovmf',
    efidisk0: expect.stringContaining('pre-enrolled-keys=1'),
    tpmstate0: expect.stringContaining('v2.0'),
    smbios1: expect.stringContaining('uuid=03020142-0504-0706-0809-0a0b0c0d0e0f,'),
    net0: 'e1000e=00:50:56:00:00:01,link_down=1',
  });
  expect(nics).toEqual([{ key: 'net0', network: 'DMZ' }]);
  expect(notes).toContainEqual(expect.objectContaining({ level: 'omitted', key: 'pcipassthru0' }));
  expect(blockers).toEqual([]);
});

test.each([
  ['rhel8-64', 'bios', 'pvscsi', 'scsi0'],
  ['rhel8-64', 'efi', 'pvscsi', 'sata0'],
  ['rhel8-64', 'bios', 'lsilogic', 'sata0'],
  ['windows9-64', 'bios', 'lsisas1068', 'sata0'],
  ['winNetStandard', 'bios', 'lsilogic', 'ide0'],
])('attaches the disk of %s with %s and %s to %s', async (guestOS, firmware, model, key) => {
  const { config } = await described(vmxText({ guestOS, firmware, 'scsi0.virtualDev': model }), scsiDisks(1));
  expect(config.boot).toBe(`order=${key}`);
});

test('boots from the disk that bios.hddOrder names', async () => {
  const { volumes } = await described('bios.hddOrder = "scsi0:1"\n', scsiDisks(2));
  expect(volumes[0]).toMatchObject({ key: 'sata0', size: 1024 });
});

test.each([12, 40, 60])('keeps the order of %i disks, and reports each one without a slot', async (count) => {
  const { volumes, blockers } = await described(scsiDisks(count));
  expect(volumes.map(({ size }) => size / 512 - 1)).toEqual([...Array(Math.min(count, 53)).keys()]);
  expect(new Set(volumes.map(({ key }) => key)).size + blockers.length).toBe(count);
});

test.each([
  ['scsi0:0.fileName', '/vmfs/volumes/other/0.vmdk', 'does not exist'],
  ['scsi0:0.fileName', 'D:\\0.vmdk', 'within the source'],
  ['scsi0:0.sharing', 'multi-writer', 'other VMs'],
  ['checkpoint.vmState', 'a.vmss', 'suspended'],
])('blocks the import of a VM with %s = %s', async (key, value, message) => {
  const { blockers } = await described(scsiDisks(1), vmxText({ [key]: value }));
  expect(String(blockers[0]?.message)).toContain(message);
});

test('refuses a VMX file with a damaged line about a disk', async () => {
  await expect(described('scsi0:0.present = "TR')).rejects.toThrow('not a valid VMX');
});

test('decodes Shift JIS whose second bytes are a backslash and a bar', async () => {
  const text =
    'displayName = "\x95\x5c\x83\x7c01"\r\nannotation = "|22\x83|7C|22|0A"\r\n.encoding = "Shift_JIS"';
  expect((await described(Buffer.from(text, 'latin1'))).config.description).toBe('表ポ01\n\n"ポ"\n');
});

test('returns any escaped value unchanged', () => {
  const random = seededRandom(3);
  const alphabet = [...'a2C |"#=\\\n\r\tだ…à🙂'];
  for (let round = 0; round < 500; round++) {
    const value = Array.from({ length: 12 }, () => alphabet[Math.floor(random() * alphabet.length)]).join('');
    const key = value.replace(/["|\n\r]/g, (sign) => `|${Buffer.from(sign).toString('hex')}`);
    expect(parseDictionary(Buffer.from(vmxText({ key }))).entries.get('key')).toBe(value);
  }
});

test('turns a randomly damaged VMX file into a valid config or refuses it', {
  timeout: 120_000,
}, async () => {
  const random = seededRandom(11);
  for (let round = 0; round < 300; round++)
    await described(damaged(windows + scsiDisks(2), random)).catch((error: unknown) => {
      if (!(error instanceof RyokanError)) throw error;
    });
});

test.each<[Record<string, string>, string]>([
  [{ 'virtualHW.version': '11' }, '42010203-0405-0607'],
  [{ 'virtualHW.version': '19' }, '03020142-0504-0706'],
  [{ 'virtualHW.version': '19', 'acpi.smbiosVersion2.7': 'FALSE' }, '42010203-0405-0607'],
  [{ 'virtualHW.version': '11', firmware: 'efi' }, '03020142-0504-0706'],
  [{ 'virtualHW.version': '11', guestOS: 'windows9-64' }, '03020142-0504-0706'],
])('keeps the UUID that the guest sees with %j', async (settings, start) => {
  const uuid = '42 01 02 03 04 05 06 07-08 09 0a 0b 0c 0d 0e 0f';
  const { config } = await described(vmxText({ guestOS: 'ubuntu-64', 'uuid.bios': uuid, ...settings }));
  expect(config.smbios1?.split(',')[0]).toBe(`uuid=${start}-0809-0a0b0c0d0e0f`);
});

test('reads only the snapshot of a VM in a directory while VMware has locked it', async () => {
  const root = await mkdtemp(join(tmpdir(), 'ryokan-vmx-'));
  onTestFinished(() => rm(root, { recursive: true }));
  const image = join(root, 'disk');
  await writeFile(image, Buffer.alloc(4096, 'old'));
  const blocks = new Map([[0, Buffer.alloc(4096, 'new')]]);
  const folder = await writeVm(root, {
    name: '経理',
    disks: [image],
    snapshots: [{ format: 'SESPARSE', blocks }],
  });
  await writeVm(join(root, '.snapshot'), { name: '経理', disks: [] });
  const source = openFolderSource(root, new AbortController().signal);
  const id = '経理/経理.vmx';
  const read = async (live: boolean) => {
    const disk = await (await source.openView(id, { name: 'view', live })).openDisk('scsi0');
    let text = '';
    for await (const chunk of disk.read({ offset: 0, length: 3 })) text += String(chunk);
    return text;
  };
  expect(await source.list()).toEqual([{ id, name: '経理', type: 'qemu', power: 'unknown' }]);
  expect(await read(false)).toBe('new');
  await writeFile(join(folder, '.lck-01'), '');
  expect(await read(true)).toBe('old');
  await expect(read(false)).rejects.toThrow('not shut down');
  await expect(source.describe(`./${id}`)).rejects.toThrow('does not exist');
});

test.each([
  [{ guestOS: 'rhel10-64' }, 'x86-64-v3'],
  [{ guestOS: 'rhel9-64' }, 'x86-64-v2-AES'],
  [{ guestOS: 'centos-64' }, 'x86-64-v2-AES'],
  [
    {
      guestOS: 'rockylinux-64',
      'guestInfo.detailed.data': "bitness='64' prettyName='Rocky Linux 10.0 (Red Quartz)'",
    },
    'x86-64-v3',
  ],
  [{ guestOS: 'other-64', 'guestOS.detailed.data': "prettyName='CentOS Stream 10 (Coughlan)'" }, 'x86-64-v3'],
  [
    { guestOS: 'rhel10-64', 'guestInfo.detailed.data': "prettyName='Debian GNU/Linux 10 (buster)'" },
    'x86-64-v2-AES',
  ],
])('takes the CPU model for %j from the description alone', async (settings, cpu) => {
  expect((await described(vmxText(settings))).config).toMatchObject({ ostype: 'l26', cpu });
});
