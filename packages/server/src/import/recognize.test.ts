/**
 * Golden tests for descriptors in the style of other platforms. The input is test/fixtures/ovf/<case>.ovf,
 * and the expected result is the matching .json file.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { enterpriseLinuxVersion, recognizeOs } from './os-types.ts';
import { parseOvf, unitBytes } from './ovf.ts';
import { recognizeMachine } from './recognize.ts';

const folder = fileURLToPath(new URL('../../../../test/fixtures/ovf', import.meta.url));
const cases = readdirSync(folder)
  .filter((name) => name.endsWith('.ovf'))
  .map((name) => name.replace(/\.ovf$/, ''));

describe('recognizeMachine', () => {
  it.each(cases)('matches the golden file for %s', (name) => {
    const machine = recognizeMachine(parseOvf(readFileSync(join(folder, `${name}.ovf`), 'utf8')));
    const golden = join(folder, `${name}.json`);
    const text = `${JSON.stringify(machine, null, 2)}\n`;
    if (process.env.UPDATE_GOLDEN) writeFileSync(golden, text);
    expect(existsSync(golden), `${name}.json is missing: UPDATE_GOLDEN=1`).toBe(true);
    expect(text).toBe(readFileSync(golden, 'utf8'));
  });
});

const envelope = (body: string, hardware = '') =>
  `<?xml version="1.0"?><Envelope>${body}<VirtualSystem id="x"><VirtualHardwareSection>${hardware}</VirtualHardwareSection></VirtualSystem></Envelope>`;
const item = (fields: Record<string, string | number>) =>
  `<Item>${Object.entries(fields)
    .map(([name, value]) => `<${name}>${value}</${name}>`)
    .join('')}</Item>`;
const recognize = (body: string, hardware = '') => recognizeMachine(parseOvf(envelope(body, hardware)));
const diskAt = (href: string, attributes = '') =>
  recognize(
    `<References><File id="f" href="${href}" ${attributes}/></References><DiskSection><Disk diskId="d" fileRef="f" capacity="1"/></DiskSection>`,
    item({ ResourceType: 17, InstanceID: 1, ElementName: 'disk', HostResource: 'ovf:/disk/d' }),
  );

it('never gives two disks the same slot', () => {
  const withDisks = (count: number) =>
    recognize(
      '<DiskSection><Disk diskId="d" capacity="1"/></DiskSection>',
      Array.from({ length: count }, (_, id) =>
        item({ ResourceType: 17, InstanceID: id, HostResource: 'ovf:/disk/d' }),
      ).join(''),
    );
  expect(Object.keys(withDisks(37).disks)).toHaveLength(37);
  expect(() => withDisks(38)).toThrow('more than 37 drives');
});

describe('import warnings', () => {
  it.each([
    ['../../etc/shadow', ''],
    ['/etc/shadow', ''],
    ['..%2f..%2fetc%2fshadow', ''],
    ['https://example.com/a.vmdk', ''],
    ['a.raw', 'compression="gzip"'],
    ['a.vmdk', 'chunkSize="1000"'],
    ['a.iso', ''],
    ['%zz.vmdk', ''],
  ])('reports the disk %s %s as unsupported', (href, attributes) => {
    const machine = diskAt(href, attributes);
    expect(machine.disks).toEqual({});
    expect(machine.warnings.map((warning) => warning.type)).toEqual(['disk-unsupported', 'no-disks']);
  });

  it.each([
    ['a.vhd', '', 'a.vhd'],
    ['a.vmdk.gz', 'compression="gzip"', 'a.vmdk.gz'],
    ['DISK.QCOW2', '', 'DISK.QCOW2'],
    ['./disk%20%281%29.vmdk', '', 'disk (1).vmdk'],
    ['web/disk1.vmdk', '', 'disk1.vmdk'],
    ['8f2a0c5e-5c1b-4c3e-9f52-0d8f6d1f0a11', '', '8f2a0c5e-5c1b-4c3e-9f52-0d8f6d1f0a11'],
  ])('accepts the disk %s without warnings', (href, attributes, file) => {
    expect(diskAt(href, attributes)).toMatchObject({
      disks: { scsi0: { file, size: 1 } },
      warnings: [],
    });
  });

  it('warns about invalid CPU, memory and network values and uses defaults', () => {
    const machine = recognize(
      '',
      item({ ResourceType: 3, InstanceID: 1, VirtualQuantity: 9999999 }) +
        item({ ResourceType: 4, InstanceID: 2, VirtualQuantity: 4, AllocationUnits: 'furlongs' }) +
        item({ ResourceType: 10, InstanceID: 3, ResourceSubType: 'tokenring', Address: '01:00:5e:00:00:01' }),
    );
    expect(machine.config).toEqual({ name: 'x', cores: 1, sockets: 1, ostype: 'other' });
    expect(machine.nets).toEqual({ net0: { model: 'e1000' } });
    expect(machine.warnings).toEqual([
      { type: 'value-not-recognised', key: 'cores', value: '9999999' },
      { type: 'value-not-recognised', key: 'memory', value: '4 furlongs' },
      { type: 'no-disks' },
      { type: 'device-replaced', key: 'net0', value: 'tokenring → e1000' },
    ]);
  });

  it('moves disks to SCSI when their bus is full', () => {
    const disks = Array.from({ length: 8 }, (_, index) => index);
    const machine = recognize(
      `<DiskSection>${disks.map((i) => `<Disk diskId="d${i}" capacity="1024"/>`).join('')}</DiskSection>`,
      item({ ResourceType: 20, ResourceSubType: 'AHCI', InstanceID: 1 }) +
        disks
          .map((i) =>
            item({
              ResourceType: 17,
              InstanceID: 10 + i,
              Parent: 1,
              AddressOnParent: i,
              HostResource: `/disk/d${i}`,
            }),
          )
          .join(''),
    );
    expect(Object.keys(machine.disks)).toEqual([
      ...['sata0', 'sata1', 'sata2', 'sata3', 'sata4', 'sata5', 'scsi0', 'scsi1'],
    ]);
    expect(machine.config.boot).toBe('order=sata0');
  });

  it('warns if the descriptor contains more than one machine', () => {
    const system = '<VirtualSystem id="a"><VirtualHardwareSection/></VirtualSystem>';
    const text = `<Envelope><VirtualSystemCollection id="c">${system}${system}</VirtualSystemCollection></Envelope>`;
    expect(recognizeMachine(parseOvf(text)).warnings[0]).toEqual({ type: 'more-machines', value: '2' });
  });
});

it("resolves a disk capacity that references a property to the property's default", () => {
  const disk = item({ ResourceType: 17, InstanceID: 1, HostResource: '/disk/d' });
  const section = (capacity: string) =>
    `<DiskSection><Disk diskId="d" capacity="${capacity}" capacityAllocationUnits="GigaBytes"/></DiskSection>
    <ProductSection class="com.example" instance="2"><Property key="size" type="uint32" value="40"/></ProductSection>
    <ProductSection><Property key="size"><Value value="7"/></Property></ProductSection>`;
  const property = (name: string) => `\${${name}}`;
  const size = (capacity: string) => recognize(section(capacity), disk).disks.scsi0;
  expect(size(property('com.example.size.2'))).toEqual({ size: 40 * 2 ** 30 });
  expect(size(property('size'))).toEqual({ size: 7 * 2 ** 30 });
  expect(size(property('unknown'))).toBeUndefined();
});

it.each([
  ['Büro-Server', 'Buro-Server'],
  ['Straße 7', 'Strasse-7'],
  ['Łódź', 'Lodz'],
  ['社内', undefined],
])('converts the name %s to %s', (given, name) => {
  const text = `<Envelope><VirtualSystem id="x"><Name>${given}</Name><VirtualHardwareSection/></VirtualSystem></Envelope>`;
  expect(recognizeMachine(parseOvf(text)).config.name).toBe(name);
});

it.each([
  [{ vmware: 'windows2022srvNext_64Guest' }, 'win11'],
  [{ vmware: 'windows9Server64Guest' }, 'win10'],
  [{ vmware: 'windows8Server64Guest' }, 'win8'],
  [{ vmware: 'windows7Server64Guest' }, 'win7'],
  [{ vmware: 'winLonghorn64Guest' }, 'wvista'],
  [{ vmware: 'winNetEnterprise64Guest' }, 'w2k3'],
  [{ vmware: 'winXPProGuest' }, 'wxp'],
  [{ vmware: 'rhel9_64Guest' }, 'l26'],
  [{ vmware: 'other24xLinuxGuest' }, 'l24'],
  [{ vmware: 'freebsd13_64Guest' }, undefined],
  [{ virtualBox: 'Windows81_64' }, 'win8'],
  [{ virtualBox: 'Windows98' }, 'other'],
  [{ virtualBox: 'OracleSolaris_64' }, 'solaris'],
  [{ description: 'Microsoft Windows Server 2008 R2 (64-bit)' }, 'win7'],
  [{ description: 'Microsoft Windows Server 2019 (64-bit)', cim: 112 }, 'win10'],
  [{ description: 'something', cim: 96 }, 'l26'],
  [{ cim: 103 }, 'win7'],
  [{ cim: 4711 }, undefined],
  [{}, undefined],
])('maps the OS hints %j to ostype %s', (hints, ostype) => {
  expect(recognizeOs(hints)).toBe(ostype);
});

it.each([
  ['byte * 2^20', 2 ** 20],
  ['bytes', 1],
  ['MegaBytes', 2 ** 20],
  ['GB', 2 ** 30],
  ['KiB', 1024],
  ['byte * 10^6', 1e6],
  ['hertz * 10^6', undefined],
])('parses the allocation unit %s', (units, bytes) => {
  expect(unitBytes(units)).toBe(bytes);
});

it.each([
  ['efi', 'lsilogic', 'sata0'],
  ['efi', 'lsilogicsas', 'sata0'],
  ['efi', 'VirtualSCSI', 'sata0'],
  ['efi', 'virtio-scsi', 'scsi0'],
  ['bios', 'VirtualSCSI', 'scsi0'],
])('boots a machine with the firmware %s and the controller %s from %s', (firmware, controller, key) => {
  const machine = recognize(
    '<DiskSection><Disk diskId="d" capacity="1024"/></DiskSection>',
    [
      item({ ResourceType: 6, ResourceSubType: controller, InstanceID: 1 }),
      item({ ResourceType: 17, InstanceID: 2, Parent: 1, HostResource: '/disk/d' }),
      `<Config key="firmware" value="${firmware}"/>`,
    ].join(''),
  );
  expect(machine.config.boot).toBe(`order=${key}`);
});

it.each([
  [{ vmware: 'rhel10_64Guest' }, 10],
  [{ vmware: 'oracleLinux10_64Guest' }, 10],
  [{ vmware: 'centos64Guest' }, undefined],
  [{ vmware: 'rhel9_64Guest', description: 'AlmaLinux Kitten 10' }, 10],
  [{ virtualBox: 'RedHat10_64' }, 10],
  [{ virtualBox: 'RedHat_64' }, undefined],
  [{ description: 'Red Hat Enterprise Linux 8 (64-bit)' }, 8],
  [{ description: 'Oracle Linux Server 10.0' }, 10],
  [{ description: 'Oracle Solaris 10 (64-bit)' }, undefined],
])('reads the version of Enterprise Linux from %j', (hints, version) => {
  expect(enterpriseLinuxVersion(hints)).toBe(version);
});

it('gives RHEL 10 a CPU model and a disk controller from which it boots', () => {
  const hardware =
    item({ ResourceType: 6, InstanceID: 1, ResourceSubType: 'lsilogic' }) +
    item({ ResourceType: 17, InstanceID: 2, Parent: 1, HostResource: 'ovf:/disk/d' });
  const machine = parseOvf(envelope('<DiskSection><Disk diskId="d" capacity="1"/></DiskSection>', hardware));
  const { config, disks } = recognizeMachine({ ...machine, os: { vmware: 'rhel10_64Guest' } });
  expect([config.cpu, Object.keys(disks)]).toEqual(['x86-64-v3', ['sata0']]);
});
