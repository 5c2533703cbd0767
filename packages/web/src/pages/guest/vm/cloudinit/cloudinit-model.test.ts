import { describe, expect, it } from 'vitest';
import { entriesOf } from '../../config/config-model.ts';
import {
  addressesReady,
  cloudInitDrive,
  cloudInitRows,
  keyNames,
  readAddresses,
  readFiles,
  readKeys,
  writeAddresses,
  writeFiles,
  writeKeys,
} from './cloudinit-model.ts';

const entries = (config: Readonly<Record<string, string>>) =>
  entriesOf(Object.entries(config).map(([key, value]) => ({ key, value })));

describe('cloudInitRows', () => {
  it('returns one ipconfig row per network device, in numeric order', () => {
    const rows = cloudInitRows(entries({ net10: 'virtio', net2: 'virtio', ipconfig4: 'ip=dhcp' }));
    expect(rows.filter((row) => row.kind === 'addresses').map((row) => row.key)).toEqual([
      'ipconfig2',
      'ipconfig4',
      'ipconfig10',
    ]);
  });
});

describe('cloudInitDrive', () => {
  it('finds the CD-ROM with a cloud-init volume, even before the volume is allocated', () => {
    expect(cloudInitDrive(entries({ ide2: 'local:iso/debian.iso,media=cdrom' }))).toBeUndefined();
    expect(cloudInitDrive(entries({ ide2: 'local:100/vm-100-cloudinit.qcow2,media=cdrom' }))).toBe('ide2');
    expect(cloudInitDrive(entries({ scsi1: 'local:cloudinit,media=cdrom' }))).toBe('scsi1');
    expect(cloudInitDrive(entries({ scsi1: 'local:100/vm-100-disk-0.qcow2' }))).toBeUndefined();
  });
});

describe('IP configuration', () => {
  it.each([
    '',
    'ip=dhcp',
    'ip=192.0.2.5/24,gw=192.0.2.1',
    'ip=192.0.2.5/24,gw=192.0.2.1,ip6=auto',
    'ip6=2001:db8::5/64,gw6=2001:db8::1',
    'ip=dhcp,ip6=dhcp',
  ])('round-trips "%s"', (text) => {
    expect(writeAddresses(readAddresses(text))).toBe(text);
  });
  it('treats a static address without a prefix length as incomplete', () => {
    const fixed = readAddresses('ip=192.0.2.5/24');
    expect(addressesReady(fixed)).toBe(true);
    expect(addressesReady({ ...fixed, ip: '192.0.2.5' })).toBe(false);
    expect(addressesReady({ ...fixed, mode6: 'static', ip6: '' })).toBe(false);
  });
  it('drops the gateway when the mode changes to DHCP', () => {
    expect(writeAddresses({ ...readAddresses('ip=192.0.2.5/24,gw=192.0.2.1'), mode4: 'dhcp' })).toBe(
      'ip=dhcp',
    );
  });
});

describe('SSH keys', () => {
  const text = 'ssh-ed25519 AAAAC3+/x= hanako@laptop\nssh-rsa AAAAB3Nz1234567890';
  it('URL-encodes the keys, including plus signs and slashes', () => {
    expect(readKeys(writeKeys(`${text}\n\n`))).toBe(text);
    expect(writeKeys(text)).not.toMatch(/[+/ \n]/);
    expect(readKeys('ssh-ed25519%20AAAA+BB%20a')).toBe('ssh-ed25519 AAAA+BB a');
  });
  it('labels a key by its comment, or by its type and last characters', () => {
    expect(keyNames(text)).toEqual(['hanako@laptop', 'ssh-rsa …34567890']);
  });
});

describe('custom files', () => {
  it('parses and serializes cicustom, omitting empty entries', () => {
    const files = readFiles('user=local:snippets/user.yaml,network=local:snippets/net.yaml');
    expect(files).toEqual({ user: 'local:snippets/user.yaml', network: 'local:snippets/net.yaml' });
    expect(writeFiles({ ...files, network: '', meta: 'local:snippets/meta.yaml' })).toBe(
      'user=local:snippets/user.yaml,meta=local:snippets/meta.yaml',
    );
  });
});
