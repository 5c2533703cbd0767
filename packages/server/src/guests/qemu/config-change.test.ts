import type { ParameterError } from '@ryokan/api/errors.ts';
import { describe, expect, test } from 'vitest';
import { pendingRows } from '../core/config/config-change.ts';
import {
  type ConfigChange,
  type GuestConfigFile,
  newConfigFile,
  parseConfigFile,
} from '../core/config/config-file.ts';
import {
  applyPending,
  droppedVolumes,
  mergeChange,
  parseVmConfigChange,
  referencesVolume,
} from './config-change.ts';

const change = (parts: Partial<ConfigChange>): ConfigChange => ({
  set: {},
  delete: [],
  revert: [],
  force: false,
  ...parts,
});
const file = (text: string): GuestConfigFile => parseConfigFile(text, 'test.conf');
const disk = 'local:100/vm-100-disk-0.qcow2,size=1G';
const other = 'local:100/vm-100-disk-1.qcow2,size=1G';

describe('parseVmConfigChange', () => {
  test('converts config values to strings and expands the cdrom shorthand', () => {
    const result = parseVmConfigChange({
      node: 'n',
      vmid: 100,
      cores: 2,
      onboot: true,
      cdrom: 'none',
      digest: 'x',
      delete: 'net0, net1',
      revert: 'cpu',
    });
    expect(result).toEqual({
      set: { cores: '2', onboot: '1', ide2: 'none,media=cdrom' },
      delete: ['net0', 'net1'],
      revert: ['cpu'],
      force: false,
    });
  });

  test('validates ipconfig and sshkeys values and converts SSH2-format keys', () => {
    const problem = (params: Record<string, string>) => {
      try {
        return parseVmConfigChange(params).set;
      } catch (error) {
        return (error as ParameterError).errors;
      }
    };
    expect(problem({ ipconfig0: 'gw=192.0.2.1' })).toEqual({
      ipconfig0: "invalid format - format error\nip: missing property required by 'gw'\n",
    });
    expect(problem({ ipconfig0: 'ip=192.0.2.5/24,gw=192.0.2.1' })).toHaveProperty('ipconfig0');
    const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl`;
    const given = encodeURIComponent(`${key}\n`);
    expect(problem({ sshkeys: given })).toEqual({ sshkeys: given });
    expect(problem({ sshkeys: encodeURIComponent(`\ufeff# mine\r${key}\r\n`) })).toEqual({
      sshkeys: encodeURIComponent(key),
    });
    expect(problem({ sshkeys: encodeURIComponent(key.slice(0, -8)) })).toEqual({
      sshkeys: expect.stringContaining('incomplete'),
    });
    const block = `---- BEGIN SSH2 PUBLIC KEY ----\r\n${key.slice(12)}\r\n---- END SSH2 PUBLIC KEY ----\r\n`;
    expect(problem({ sshkeys: encodeURIComponent(block) })).toEqual({ sshkeys: encodeURIComponent(key) });
    expect(problem({ sshkeys: encodeURIComponent('PuTTY-User-Key-File-3: ssh-ed25519') })).toMatchObject({
      sshkeys: expect.stringContaining('private key'),
    });
  });

  test('rejects unknown keys, and a key that is both set and deleted', () => {
    expect(() => parseVmConfigChange({ delete: 'nonsense' })).toThrow("unknown option 'nonsense'");
    expect(() => parseVmConfigChange({ cores: 2, delete: 'cores' })).toThrow(/in the same call/);
  });
});

describe('mergeChange on a stopped guest', () => {
  test('applies updates and deletions immediately', () => {
    const result = mergeChange(
      file('cores: 1\nmemory: 512\n'),
      change({ set: { cores: '4' }, delete: ['memory'] }),
      false,
    );
    expect(result.properties).toEqual({ cores: '4' });
    expect(result.pending).toEqual({ properties: {}, delete: {} });
  });

  test('keeps a removed disk as unused unless force is set', () => {
    const before = newConfigFile({ scsi0: disk });
    expect(mergeChange(before, change({ delete: ['scsi0'] }), false).properties).toEqual({
      unused0: 'local:100/vm-100-disk-0.qcow2',
    });
    expect(mergeChange(before, change({ delete: ['scsi0'], force: true }), false).properties).toEqual({});
  });

  test('marks a replaced disk as unused, but not a disk whose options changed', () => {
    const before = newConfigFile({ scsi0: disk, unused0: 'local:100/vm-100-disk-9.qcow2' });
    const replaced = mergeChange(before, change({ set: { scsi0: other } }), false).properties;
    expect(replaced).toMatchObject({ scsi0: other, unused1: 'local:100/vm-100-disk-0.qcow2' });
    expect(
      mergeChange(before, change({ set: { scsi0: `${disk},discard=on` } }), false).properties,
    ).not.toHaveProperty('unused1');
  });

  test('does not mark a disk as unused when it moves to another bus', () => {
    const moved = mergeChange(
      newConfigFile({ scsi0: disk }),
      change({ set: { virtio0: disk }, delete: ['scsi0'] }),
      false,
    );
    expect(moved.properties).toEqual({ virtio0: disk });
    expect(droppedVolumes({ scsi0: disk }, moved.properties)).toEqual([]);
  });

  test('drops the unusedN entry when its disk is attached, so the disk cannot be deleted through that entry', () => {
    const unused = newConfigFile({ unused0: 'local:100/vm-100-disk-0.qcow2' });
    expect(mergeChange(unused, change({ set: { scsi1: disk } }), false).properties).toEqual({ scsi1: disk });
    const withPendingChange = mergeChange(unused, change({ set: { scsi1: disk } }), true);
    expect(applyPending(withPendingChange).properties).toEqual({ scsi1: disk });
    const volid = 'local:100/vm-100-disk-0.qcow2';
    expect(
      referencesVolume(mergeChange(withPendingChange, change({ delete: ['unused0'] }), true), volid),
    ).toBe(true);
  });

  test('creates no unused entry for a removed CD-ROM drive', () => {
    expect(
      mergeChange(newConfigFile({ ide2: 'local:iso/a.iso,media=cdrom' }), change({ delete: ['ide2'] }), false)
        .properties,
    ).toEqual({});
  });
});

describe('mergeChange on a running guest', () => {
  const before = newConfigFile({ cores: '1', name: 'a', scsi0: disk });

  test('defers hardware changes and applies a name change immediately', () => {
    const after = mergeChange(before, change({ set: { cores: '4', name: 'b' }, delete: ['scsi0'] }), true);
    expect(after.properties).toEqual({ cores: '1', name: 'b', scsi0: disk });
    expect(after.pending).toEqual({ properties: { cores: '4' }, delete: { scsi0: { force: false } } });
    expect(pendingRows({ file: after, digest: 'abc' })).toEqual([
      { key: 'cores', value: '1', pending: '4' },
      { key: 'name', value: 'b' },
      { key: 'scsi0', value: disk, delete: 1 },
      { key: 'digest', value: 'abc' },
    ]);
    expect(applyPending(after).properties).toEqual({
      cores: '4',
      name: 'b',
      unused0: 'local:100/vm-100-disk-0.qcow2',
    });
  });

  test('drops a pending change when it is reverted or set back to the current value', () => {
    const withPendingChange = mergeChange(before, change({ set: { cores: '4' }, delete: ['scsi0'] }), true);
    expect(mergeChange(withPendingChange, change({ revert: ['cores', 'scsi0'] }), true).pending).toEqual({
      properties: {},
      delete: {},
    });
    expect(mergeChange(withPendingChange, change({ set: { cores: '1' } }), true).pending.properties).toEqual(
      {},
    );
  });
});

describe('a pending new disk', () => {
  const withPendingChange = mergeChange(
    newConfigFile({ cores: '1' }),
    change({ set: { scsi1: disk } }),
    true,
  );

  test.each([
    ['reverted', change({ revert: ['scsi1'] })],
    ['removed', change({ delete: ['scsi1'] })],
    ['replaced', change({ set: { scsi1: other } })],
  ])('is kept as unused when it is %s', (_what, next) => {
    expect(mergeChange(withPendingChange, next, true).properties.unused0).toBe(
      'local:100/vm-100-disk-0.qcow2',
    );
  });

  test('is not marked as unused when only its options change', () => {
    const after = mergeChange(withPendingChange, change({ set: { scsi1: `${disk},discard=on` } }), true);
    expect(after.properties).toEqual({ cores: '1' });
  });
});

test('droppedVolumes returns the volumes that no key references anymore', () => {
  expect(
    droppedVolumes(
      { scsi0: disk, scsi1: other, ide2: 'local:iso/a.iso,media=cdrom' },
      { unused0: 'local:100/vm-100-disk-1.qcow2' },
    ),
  ).toEqual(['local:100/vm-100-disk-0.qcow2']);
});

describe('boot order', () => {
  const vm = file(`boot: order=scsi0;net0\nnet0: virtio\nscsi0: ${disk}\n`);

  test('loses a deleted device, unless the request sets the order', () => {
    const bootAfter = (parts: Partial<ConfigChange>) => mergeChange(vm, change(parts), false).properties.boot;
    expect(bootAfter({ delete: ['scsi0'] })).toBe('order=net0');
    expect(bootAfter({ delete: ['scsi0', 'net0'] })).toBeUndefined();
    expect(bootAfter({ delete: ['scsi0'], set: { boot: 'order=scsi0' } })).toBe('order=scsi0');
  });

  test('gains a new CD-ROM drive, but no cloud-init drive', () => {
    const ide2 = 'local:iso/a.iso,media=cdrom';
    const bootAfter = (set: ConfigChange['set'], before = vm) =>
      mergeChange(before, change({ set }), false).properties.boot;
    expect(bootAfter({ ide2 })).toBe('order=scsi0;net0;ide2');
    expect(bootAfter({ ide2, boot: 'order=net0' })).toBe('order=net0');
    expect(bootAfter({ ide2 }, file('boot: cdn\n'))).toBe('cdn');
    expect(bootAfter({ ide2: 'local:100/vm-100-cloudinit.qcow2,media=cdrom' })).toBe('order=scsi0;net0');
  });

  test('loses a pending CD-ROM drive that is reverted', () => {
    const pending = mergeChange(vm, change({ set: { ide2: 'none,media=cdrom' } }), true);
    expect(pending.pending.properties.boot).toBe('order=scsi0;net0;ide2');
    expect(mergeChange(pending, change({ revert: ['ide2'] }), true)).toEqual(vm);
  });

  test('keeps a device while its removal is pending', () => {
    const pending = mergeChange(vm, change({ delete: ['scsi0'] }), true);
    expect(applyPending(pending).properties.boot).toBe('order=net0');
    expect(applyPending(mergeChange(pending, change({ revert: ['scsi0'] }), true))).toEqual(vm);
  });

  test('changes at the next start after an unplug', () => {
    const unplugged = applyPending(mergeChange(vm, change({ delete: ['net0'] }), true), 'net0');
    expect(unplugged.properties.boot).toBe('order=scsi0;net0');
    expect(unplugged.pending.properties).toEqual({ boot: 'order=scsi0' });
  });
});
