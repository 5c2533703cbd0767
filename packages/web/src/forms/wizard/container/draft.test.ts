import { describe, expect, it } from 'vitest';
import {
  type ContainerDraft,
  createParams,
  emptyContainer,
  emptyMount,
  emptyNetDevice,
  nextNetDevice,
  stepOf,
} from './draft.ts';
import { problemsOf } from './problems.ts';

const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl me@laptop';
const ready: ContainerDraft = {
  ...emptyContainer,
  node: 'pve1',
  vmid: '200',
  hostname: 'web-1',
  template: 'local:vztmpl/debian.tar.zst',
  sshKeys: key,
  rootfs: { ...emptyContainer.rootfs, storage: 'local' },
  nics: [{ ...emptyNetDevice, bridge: 'vmbr0' }],
};

describe('createParams', () => {
  it('produces complete, valid parameters from the defaults', () => {
    expect(createParams(ready)).toEqual({
      node: 'pve1',
      vmid: '200',
      ostemplate: 'local:vztmpl/debian.tar.zst',
      hostname: 'web-1',
      unprivileged: '1',
      features: 'nesting=1',
      'ssh-public-keys': key,
      rootfs: 'local:8',
      cores: '1',
      memory: '512',
      swap: '512',
      net0: 'name=eth0,bridge=vmbr0,ip=dhcp',
      start: '1',
    });
    expect(problemsOf(ready)).toEqual({});
  });
  it('serializes all options of network devices, volumes and bind mounts', () => {
    const full: ContainerDraft = {
      ...ready,
      unprivileged: false,
      nesting: false,
      rootfs: { ...ready.rootfs, acl: '1', quota: true, mountoptions: ['noatime', 'nosuid'] },
      mounts: [
        { ...emptyMount, storage: 'local', size: '2', path: '/srv', ro: true },
        { ...emptyMount, source: 'directory', directory: '/data', path: '/mnt/data', acl: '1' },
      ],
      nics: [
        {
          ...emptyNetDevice,
          bridge: 'vmbr0',
          hwaddr: 'bc:24:11:00:00:01',
          tag: '20',
          firewall: true,
          rate: '12.5',
          mtu: '1400',
          ipMode: 'static',
          ip: '192.0.2.5/24',
          gw: '192.0.2.1',
          ip6Mode: 'static',
          ip6: '2001:db8::5/64',
          gw6: '2001:db8::1',
        },
        {
          ...emptyNetDevice,
          name: 'eth1',
          bridge: 'vmbr1',
          ipMode: 'none',
          ip: '192.0.2.6/24',
          ip6Mode: 'auto',
        },
      ],
    };
    expect(createParams(full)).toMatchObject({
      unprivileged: '0',
      rootfs: 'local:8,acl=1,quota=1,mountoptions=noatime;nosuid',
      mp0: 'local:2,mp=/srv,ro=1',
      mp1: '/data,mp=/mnt/data',
      net0: 'name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:00:01,ip=192.0.2.5/24,gw=192.0.2.1,ip6=2001:db8::5/64,gw6=2001:db8::1,firewall=1,tag=20,rate=12.5,mtu=1400',
      net1: 'name=eth1,bridge=vmbr1,ip6=auto',
    });
    expect(createParams(full)).not.toHaveProperty('features');
    expect(problemsOf(full)).toEqual({});
  });
  it('sets quota only for privileged containers', () => {
    const rootfs = { ...ready.rootfs, quota: true };
    expect(createParams({ ...ready, rootfs }).rootfs).toBe('local:8');
    expect(createParams({ ...ready, rootfs, unprivileged: false }).rootfs).toBe('local:8,quota=1');
  });
  it('strips comments and blank lines from the SSH keys', () => {
    expect(createParams({ ...ready, sshKeys: `# mine\n\n ${key} \n` })['ssh-public-keys']).toBe(key);
  });
});

describe('draft validation', () => {
  const keysOf = (part: Partial<ContainerDraft>) => Object.keys(problemsOf({ ...ready, ...part })).sort();
  it('reports each error under the key of its field', () => {
    expect(keysOf({ vmid: '99', hostname: 'a b', template: '', memory: '8' })).toEqual([
      'hostname',
      'memory',
      'ostemplate',
      'vmid',
    ]);
    const nic = { ...emptyNetDevice, bridge: 'vmbr0' };
    expect(
      keysOf({
        nics: [
          { ...nic, ipMode: 'static', ip: '192.0.2.5', gw: 'x', hwaddr: 'x', tag: '5000', ip6Mode: 'static' },
          { ...nic, bridge: '', rate: 'much' },
        ],
      }),
    ).toEqual([
      ...['net0.gw', 'net0.hwaddr', 'net0.ip', 'net0.ip6', 'net0.tag'],
      ...['net1.bridge', 'net1.name', 'net1.rate'],
    ]);
  });
  it('rejects invalid volume sizes, storages and mount paths', () => {
    expect(
      keysOf({
        rootfs: { ...ready.rootfs, size: '0' },
        mounts: [
          { ...emptyMount, storage: 'local', path: 'srv' },
          { ...emptyMount, storage: '', size: '', path: '/srv/../etc' },
          { ...emptyMount, source: 'directory', path: '/' },
          { ...emptyMount, storage: 'local', path: '/srv/../etc' },
        ],
      }),
    ).toEqual([
      ...['mp0.path', 'mp1.path', 'mp1.size', 'mp1.storage', 'mp2.directory', 'mp2.path', 'mp3.path'],
      'rootfs.size',
    ]);
  });
  it('rejects mismatched or short passwords and invalid SSH keys', () => {
    expect(keysOf({ password: 'long-enough', passwordAgain: 'long-enougg' })).toEqual(['passwordAgain']);
    expect(keysOf({ password: 'abc', passwordAgain: 'abc' })).toEqual(['password']);
    expect(keysOf({ sshKeys: `${key}\n-----BEGIN OPENSSH PRIVATE KEY-----` })).toEqual(['ssh-public-keys']);
    expect(keysOf({ sshKeys: `from="192.0.2.0/24" ${key}` })).toEqual([]);
  });
  it('requires a login except for OCI images and rejects more cores than the node has', () => {
    expect(keysOf({ sshKeys: '' })).toEqual(['password']);
    expect(keysOf({ sshKeys: '', template: 'local:vztmpl/nginx_1.29.tar' })).toEqual([]);
    expect(problemsOf({ ...ready, cores: '8' }, { cpus: 4 })).toHaveProperty('cores');
  });
  it('maps each field to its wizard step', () => {
    expect(
      ['ostemplate', 'mp3.path', 'cpuunits', 'swap', 'net0.ip', 'nameserver', 'passwordAgain'].map(stepOf),
    ).toEqual(['template', 'disks', 'cpu', 'memory', 'network', 'dns', 'template']);
  });
});

it('gives a new network device the next ethN name', () => {
  expect(nextNetDevice([{ ...emptyNetDevice, name: 'eth1', bridge: 'vmbr3' }])).toMatchObject({
    name: 'eth2',
    bridge: 'vmbr3',
  });
});

it('turns the switches into features and devices', () => {
  const draft = { ...emptyContainer, keyctl: true, vpn: true, devices: ['/dev/dri/renderD128'] };
  expect(createParams(draft)).toMatchObject({
    features: 'nesting=1,keyctl=1',
    dev0: '/dev/net/tun',
    dev1: '/dev/dri/renderD128,mode=0666',
  });
});
