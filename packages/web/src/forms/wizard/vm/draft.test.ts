import { windowsDiskNotes } from '@ryokan/api/methods/qemu/windows-advice.ts';
import { describe, expect, it } from 'vitest';
import {
  createParams,
  type Draft,
  defaultDisk,
  defaultNic,
  diskKeys,
  emptyDraft,
  problemsOf,
  proposedDiskSize,
  stepOf,
  withDetectedSystem,
  withDriverIso,
  withIso,
  withOsType,
} from './draft.ts';

const ready: Draft = {
  ...emptyDraft,
  node: 'pve1',
  vmid: '100',
  name: 'web-1',
  iso: 'local:iso/debian.iso',
  disks: [{ ...defaultDisk, storage: 'local' }],
  nics: [{ ...defaultNic, bridge: 'vmbr0' }],
};

describe('createParams', () => {
  it("uses the node's default for I/O threads unless the user has chosen", () => {
    const disks = [...ready.disks, { ...defaultDisk, storage: 'local', iothread: false }];
    expect(createParams({ ...ready, disks, ioThreadDefault: true })).toMatchObject({
      scsi0: 'local:32,discard=on,iothread=1,ssd=1',
      scsi1: 'local:32,discard=on,ssd=1',
    });
  });
  it('produces a complete VM config from the defaults', () => {
    expect(createParams(ready)).toEqual({
      node: 'pve1',
      vmid: '100',
      name: 'web-1',
      ostype: 'l26',
      machine: 'q35',
      sockets: '1',
      cores: '2',
      cpu: 'x86-64-v2-AES',
      memory: '2048',
      scsihw: 'virtio-scsi-single',
      scsi0: 'local:32,discard=on,ssd=1',
      ide2: 'local:iso/debian.iso,media=cdrom',
      net0: 'virtio,bridge=vmbr0',
      boot: 'order=scsi0;ide2;net0',
      start: '1',
    });
  });
  it('produces parameters that pass API schema validation', () => {
    expect(problemsOf(ready)).toEqual({});
    expect(problemsOf({ ...ready, bios: 'ovmf', efiStorage: 'local', vga: 'serial0', tags: 'a;b' })).toEqual(
      {},
    );
  });
  it('adds an EFI disk for OVMF and serial0 for a serial display', () => {
    const params = createParams({
      ...ready,
      bios: 'ovmf',
      efiStorage: 'local',
      efiKeys: true,
      vga: 'serial0',
    });
    expect(params.efidisk0).toBe('local:1,efitype=4m,pre-enrolled-keys=1');
    expect([params.vga, params.serial0]).toEqual(['serial0', 'socket']);
  });
  it('omits the bridge for user-mode networking and includes the MAC and VLAN tag', () => {
    expect(createParams({ ...ready, nics: [defaultNic] }).net0).toBe('virtio');
    const nic = {
      ...defaultNic,
      model: 'e1000e' as const,
      bridge: 'vmbr0',
      mac: 'bc:24:11:00:00:01',
      tag: '20',
    };
    expect(createParams({ ...ready, nics: [nic] }).net0).toBe('e1000e=BC:24:11:00:00:01,bridge=vmbr0,tag=20');
  });
  it('allows a VM without disks, network devices or installation media', () => {
    const params = createParams({ ...ready, disks: [], nics: [], media: 'none' });
    expect(Object.keys(params).some((key) => /^(scsi\d|net|ide|boot)/.test(key))).toBe(false);
  });
  it('sets balloon to 0 when disabled and to the minimum memory otherwise', () => {
    expect(createParams({ ...ready, ballooning: false }).balloon).toBe('0');
    expect(createParams({ ...ready, balloon: '1024' }).balloon).toBe('1024');
  });
});

describe('diskKeys', () => {
  it('numbers disks per bus and skips ide2 when there is a CD-ROM', () => {
    const disk = (bus: 'scsi' | 'ide') => ({ ...defaultDisk, bus });
    const disks = [disk('scsi'), disk('ide'), disk('ide'), disk('ide'), disk('scsi')];
    expect(diskKeys(disks, true)).toEqual(['scsi0', 'ide0', 'ide1', 'ide3', 'scsi1']);
    expect(diskKeys(disks, false)).toEqual(['scsi0', 'ide0', 'ide1', 'ide2', 'scsi1']);
  });
});

describe('draft validation', () => {
  it('reports schema errors by parameter name', () => {
    const bad = { ...ready, vmid: '99', name: 'a b', memory: '8', nics: [{ ...defaultNic, mac: 'xyz' }] };
    const problems = problemsOf(bad);
    expect(Object.keys(problems).sort()).toEqual(['memory', 'name', 'net0', 'vmid']);
    expect(String(problems.vmid)).toContain('minimum value of 100');
  });
  it('reports a missing ISO or storage and a non-numeric disk size', () => {
    expect(Object.keys(problemsOf({ ...emptyDraft, node: 'n', vmid: '100' })).sort()).toEqual([
      'ide2',
      'scsi0',
    ]);
    expect(
      String(problemsOf({ ...ready, disks: [{ ...defaultDisk, storage: 'local', size: 'x' }] }).scsi0),
    ).toContain('number');
    expect(problemsOf({ ...ready, bios: 'ovmf' })).toHaveProperty('efidisk0');
  });
  it('maps each parameter to its wizard step', () => {
    expect([stepOf('ide2'), stepOf('ide0'), stepOf('net3'), stepOf('efidisk0'), stepOf('what')]).toEqual([
      'os',
      'disks',
      'network',
      'system',
      'general',
    ]);
  });
});

describe('withOsType', () => {
  it('switches to Windows-compatible devices and reverts them for Linux', () => {
    const windows = withOsType(ready, 'win11');
    expect([windows.disks[0]?.bus, windows.nics[0]?.model, windows.bios, windows.memory]).toEqual([
      'sata',
      'e1000e',
      'ovmf',
      '4096',
    ]);
    const linux = withOsType(windows, 'l26');
    expect([linux.disks[0]?.bus, linux.nics[0]?.model, linux.bios]).toEqual(['scsi', 'virtio', 'seabios']);
  });
  it('meets the requirements of Windows 11', () => {
    const windows = withOsType({ ...ready, machine: 'pc', efiStorage: 'local' }, 'win11');
    expect(createParams(windows)).toMatchObject({
      machine: 'q35',
      efidisk0: 'local:1,efitype=4m,pre-enrolled-keys=1',
      tpmstate0: 'local:1,version=v2.0',
    });
    expect(problemsOf(windows)).toEqual({});
    expect(withOsType(windows, 'l26')).toMatchObject({ efiKeys: false, tpm: false });
  });
  it('preserves values that the user changed', () => {
    const chosen: Draft = { ...ready, disks: [{ ...defaultDisk, bus: 'virtio' }], memory: '512' };
    const windows = withOsType(chosen, 'win11');
    expect([windows.disks[0]?.bus, windows.memory]).toEqual(['virtio', '512']);
  });
});

describe('Windows', () => {
  const windows = withOsType(ready, 'win11');
  it('gets a disk of 64 GiB, and a note if the user has chosen less', () => {
    expect(proposedDiskSize(windows, undefined)).toBe('64');
    expect(windowsDiskNotes(createParams({ ...windows, disks: [{ ...defaultDisk, size: '64' }] }))).toEqual(
      [],
    );
    expect(withOsType(windows, 'l26').disks).toEqual(ready.disks);
    const small = withOsType({ ...ready, disks: [{ ...defaultDisk, size: '40' }] }, 'win11');
    expect(String(windowsDiskNotes(createParams(small)))).toContain('has 40 GiB');
  });
  it('gets VirtIO devices together with the driver CD', () => {
    const draft = withDriverIso(windows, 'local:iso/virtio-win.iso');
    expect(createParams(withOsType(draft, 'win10'))).toMatchObject({
      ide0: 'local:iso/virtio-win.iso,media=cdrom',
      net0: 'virtio,bridge=vmbr0',
      boot: 'order=scsi0;ide2;net0',
    });
    expect(withDriverIso(draft, '')).toEqual(windows);
    expect(createParams(withOsType(draft, 'l26'))).not.toHaveProperty('ide0');
  });
  it('is selected by the content of the image unless the user has chosen a type', () => {
    expect(withDetectedSystem(ready, { system: 'windows' })).toEqual(windows);
    expect(withDetectedSystem(windows, { system: 'windows', ostype: 'win10' }).ostype).toBe('win10');
    expect(withDetectedSystem(windows, { system: 'unknown' })).toBe(windows);
    expect(withDetectedSystem({ ...ready, ostypeChosen: true }, { system: 'windows' }).ostype).toBe('l26');
  });
});

describe('withIso', () => {
  const guess = (iso: string) => withIso(emptyDraft, iso).ostype;
  it('detects the Windows version from the ISO file name', () => {
    expect(guess('local:iso/Win11_25H2_Japanese_x64.iso')).toBe('win11');
    expect(guess('local:iso/ja-jp_windows_server_2019_x64.iso')).toBe('win10');
    expect(guess('local:iso/Windows10.iso')).toBe('win10');
    expect(guess('local:iso/SERVER_2012_R2.iso')).toBe('win8');
  });
  it('defaults to Linux for other images, including the virtio-win driver ISO', () => {
    expect(guess('local:iso/debian-13.1.0-amd64-netinst.iso')).toBe('l26');
    expect(guess('local:iso/virtio-win-0.1.285.iso')).toBe('l26');
    expect(guess('local:iso/darwin-2022.iso')).toBe('l26');
  });
  it('preserves an OS type that the user selected', () => {
    const chosen = { ...emptyDraft, ostype: 'other' as const, ostypeChosen: true };
    expect(withIso(chosen, 'local:iso/Win11.iso').ostype).toBe('other');
  });
});

describe('size limits', () => {
  const node = { cpus: 2, memory: 4 * 1024 ** 3 };
  const draft = { ...emptyDraft, node: 'pve1', vmid: '100', iso: 'local:iso/a.iso' };
  it('reports all CPU, memory and balloon limit violations together', () => {
    const wrong = problemsOf({ ...draft, cores: '500', memory: '8192', balloon: '9000' }, node);
    expect(Object.keys(wrong)).toEqual(expect.arrayContaining(['cores', 'memory', 'balloon']));
    const right = problemsOf({ ...draft, cores: '2', memory: '4096', balloon: '1024' }, node);
    expect(right).not.toHaveProperty('cores');
    expect(right).not.toHaveProperty('memory');
    expect(right).not.toHaveProperty('balloon');
  });
  it('reports a negative disk size as below the minimum', () => {
    const disks = [{ ...defaultDisk, storage: 'local', size: '-3' }];
    expect(String(problemsOf({ ...draft, disks }).scsi0)).toContain('minimum');
  });
});

describe('proposedDiskSize', () => {
  const reduced = { ...defaultDisk, size: '18' };

  it.each([
    ['l26', 33, '32'],
    ['l26', 20, '18'],
    ['l26', 0, '32'],
    ['win11', 50, '45'],
    ['win11', 500, '64'],
  ] as const)('for %s with %i GiB free, proposes %s GiB', (ostype, freeGib, size) => {
    expect(proposedDiskSize({ ...emptyDraft, ostype, disks: [reduced] }, freeGib * 1024 ** 3)).toBe(size);
  });

  it('keeps a size that the user has entered', () => {
    const disks = [{ ...reduced, sizeChosen: true }];
    expect(proposedDiskSize({ ...emptyDraft, disks }, 10 * 1024 ** 3)).toBe('18');
  });
});
