import { describe, expect, it } from 'vitest';
import { ParameterError, RyokanError } from '../errors.ts';
import {
  formatImageName,
  isPlainFileName,
  isSafeFileName,
  parseVolumeId,
  parseVolumeName,
  sanitizeFileName,
  tryParseArchiveMember,
  tryParseVolumeName,
  uploadFileName,
} from './volume-id.ts';

describe('volume names', () => {
  it('parses the owner and format of a disk image', () => {
    expect(parseVolumeName('100/vm-100-disk-0.qcow2')).toEqual({
      kind: 'image',
      vmid: 100,
      file: 'vm-100-disk-0.qcow2',
      format: 'qcow2',
      folder: true,
      isBase: false,
    });
    expect(parseVolumeName('100/base-100-disk-1.raw')).toMatchObject({ isBase: true, format: 'raw' });
    expect(parseVolumeName('100/by-hand.vmdk')).toMatchObject({ vmid: 100, format: 'vmdk' });
    expect(parseVolumeName('vm-100-disk-0')).toMatchObject({ vmid: 100, format: 'raw', folder: false });
    expect(parseVolumeName('subvol-100-disk-0')).toMatchObject({ format: 'subvol', isBase: false });
  });

  it('parses a linked clone with its base image prefix', () => {
    const name = '100/base-100-disk-0.raw/101/vm-101-disk-0.qcow2';
    const clone = parseVolumeName(name);
    expect(clone).toMatchObject({
      kind: 'image',
      vmid: 101,
      base: { vmid: 100, file: 'base-100-disk-0.raw' },
    });
    expect(clone.kind === 'image' && formatImageName(clone, clone.base)).toBe(name);
    expect(parseVolumeName('base-100-disk-0/vm-101-disk-0')).toMatchObject({
      vmid: 101,
      base: { file: 'base-100-disk-0' },
    });
    expect(tryParseVolumeName('100/vm-100-disk-0.raw/101/vm-101-disk-0.qcow2')).toBeUndefined();
  });

  it.each([
    ['iso/debian 12.iso', 'iso', 'iso'],
    ['iso/X.IMG', 'iso', 'iso'],
    ['iso/日本語.iso', 'iso', 'iso'],
    ['vztmpl/debian-12.tar.zst', 'vztmpl', 'tzst'],
    ['vztmpl/a.tar.gz', 'vztmpl', 'tgz'],
    ['vztmpl/alpine_3.20.tar', 'vztmpl', 'tar'],
    ['backup/vzdump-lxc-101-2026_01_02-03_04_05.tar.zst', 'backup', 'tar.zst'],
    ['backup/old.vma', 'backup', 'vma'],
    ['snippets/user.yaml', 'snippets', 'snippet'],
    ['snippets/noextension', 'snippets', 'snippet'],
    ['import/x.qcow2', 'import', 'qcow2'],
    ['import/x.ova', 'import', 'ova'],
    ['import/x.img', 'import', 'raw'],
    ['import/x.vhdx', 'import', 'vhdx'],
    ['import/x.vhd', 'import', 'vhd'],
    ['import/DISK.QCOW2', 'import', 'qcow2'],
    ['import/Web.OVA', 'import', 'ova'],
  ])('parses the content type and format of %s', (name, content, format) => {
    expect(parseVolumeName(name)).toMatchObject({ kind: 'file', content, format, file: name.split('/')[1] });
  });

  it('parses a file inside an OVA as an archive member but not as a volume', () => {
    expect(tryParseArchiveMember('local:import/x.ova/disk 1.VMDK')).toEqual({
      archive: 'local:import/x.ova',
      member: 'disk 1.VMDK',
      format: 'vmdk',
    });
    const disk = '8f2a0c5e-5c1b-4c3e-9f52-0d8f6d1f0a11';
    expect(tryParseArchiveMember(`local:import/X.OVA/${disk}`)).toEqual({
      archive: 'local:import/X.OVA',
      member: disk,
    });
    for (const other of ['local:import/x.ova', 'local:import/x.ovf/a.vmdk', 'local:import/x.ova/../a.vmdk']) {
      expect(tryParseArchiveMember(other)).toBeUndefined();
    }
    expect(tryParseVolumeName('import/x.ova/disk1.vmdk')).toBeUndefined();
  });

  it('parses the owner and time from a backup name', () => {
    const backup = parseVolumeName('backup/vzdump-qemu-100-2026_01_31-23_59_58.vma.zst');
    expect(backup).toMatchObject({ vmid: 100, ctime: new Date(2026, 0, 31, 23, 59, 58).getTime() / 1000 });
  });

  /** Malicious or malformed names that must never be turned into a path. */
  const invalidNames = [
    '',
    '/',
    '.',
    '..',
    '../etc/passwd',
    'iso/../../etc/passwd',
    'iso/..',
    'iso/../x.iso',
    'iso//x.iso',
    'iso/x.iso/',
    '/iso/x.iso',
    '/etc/passwd',
    'iso/%2e%2e%2fx.iso',
    'iso/%2e%2e.iso',
    'iso/x.iso\0',
    'iso/x\0.iso',
    'iso/x\n.iso',
    'iso/x.iso\n',
    'iso/\u2028x.iso',
    'iso/.hidden.iso',
    'iso/.iso',
    'iso/..iso',
    'iso/..\\..\\x.iso',
    'iso/x.iso,media=cdrom',
    'iso/x?.iso',
    'iso/x#.iso',
    'iso/ x.iso',
    'iso/x.txt',
    'iso/x.iso.sh',
    `iso/${'a'.repeat(252)}.iso`,
    `iso/${'語'.repeat(90)}.iso`,
    'vztmpl/x.tgz',
    'import/x.sh',
    'private/100',
    'rootdir/../x',
    '100/../101/vm-101-disk-0.raw',
    '100/..',
    '100/.raw',
    '100/.vm-100-disk-0.raw',
    '100/vm-100-disk-0',
    '100/vm 100.raw',
    '100/a/b.raw',
    '99/vm-99-disk-0.raw',
    '0100/vm-100-disk-0.raw',
    '1000000000/vm-1-disk-0.raw',
    '١٠٠/vm-100-disk-0.raw',
    '100/base-100-disk-0.raw/../../vm-101-disk-0.qcow2',
    '100/base-100-disk-0.raw/101/..',
    '../base-100-disk-0.raw/101/vm-101-disk-0.qcow2',
    'base-100-disk-0/../vm-101-disk-0',
    'vm-100-disk-0/vm-101-disk-0',
    'vm-100-..',
    'vm-100-/x',
    'a'.repeat(2000),
  ];

  it.each(invalidNames.map((name) => [name]))('rejects %j', (name) => {
    expect(tryParseVolumeName(name)).toBeUndefined();
    expect(() => parseVolumeName(name)).toThrow(RyokanError);
    try {
      parseVolumeName(name);
    } catch (error) {
      // The message ends up in logs and HTTP reason phrases, so it must be a single short line.
      // biome-ignore lint/suspicious/noControlCharactersInRegex: asserts that there are no control characters
      expect((error as Error).message).not.toMatch(/[\x00-\x1f\u2028]/);
      expect((error as Error).message.length).toBeLessThan(200);
    }
  });
});

describe('volume IDs', () => {
  it('splits storage and name at the first colon', () => {
    expect(parseVolumeId('local:iso/a:b.iso')).toEqual({ storage: 'local', name: 'iso/a:b.iso' });
  });

  it.each([
    ['local'],
    [':iso/x.iso'],
    ['local:'],
    ['../x:iso/x.iso'],
    ['/etc:x'],
    ['a:b'],
    ['lo cal:x'],
    [''],
  ])('rejects %j', (volid) => {
    expect(() => parseVolumeId(volid)).toThrow(/unable to parse volume ID/);
  });
});

describe('upload file names', () => {
  it.each([
    ['My ISO (final).iso', 'My_ISO__final_.iso'],
    ['C:\\Users\\me\\x.iso', 'x.iso'],
    ['../../etc/x.iso', 'x.iso'],
    ['日本.iso', '__.iso'],
    ['.hidden.iso', '_hidden.iso'],
    ['a%2fb.iso', 'a_2fb.iso'],
    ['x\0y\n.iso', 'x_y_.iso'],
    ['a+b=c.iso', 'a+b=c.iso'],
  ])('sanitizes %j to %j', (given, expected) => {
    expect(sanitizeFileName(given)).toBe(expected);
    expect(uploadFileName('iso', given)).toBe(expected);
    expect(isSafeFileName(expected)).toBe(true);
  });

  it('rejects invalid names and lists the allowed extensions', () => {
    expect(() => uploadFileName('iso', 'x.qcow2')).toThrow(ParameterError);
    try {
      uploadFileName('import', 'x.iso');
    } catch (error) {
      expect((error as ParameterError).errors.filename).toContain(
        '.ova, .ovf, .qcow2, .raw, .img, .vmdk, .vdi, .vhd, .vhdx, .gz, .xz, .zst, .bz2, .zip or .tar',
      );
    }
    expect(() => uploadFileName('vztmpl', 'x.tgz')).toThrow(ParameterError);
    expect(() => uploadFileName('iso', '.iso')).toThrow(ParameterError);
    expect(() => uploadFileName('iso', '/')).toThrow(ParameterError);
    expect(() => uploadFileName('iso', `${'a'.repeat(300)}.iso`)).toThrow(ParameterError);
  });
});

it('limits a file name to 255 bytes, not characters', () => {
  expect(isPlainFileName('あ'.repeat(85))).toBe(true);
  expect(isPlainFileName(`${'あ'.repeat(85)}a`)).toBe(false);
  expect(isPlainFileName('a'.repeat(255))).toBe(true);
  expect(isPlainFileName('a'.repeat(256))).toBe(false);
});
