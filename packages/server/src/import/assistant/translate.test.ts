import { describe, expect, test } from 'vitest';
import { root } from './testing/assistant.fixture.ts';
import { expectImported, plan, useImportWorld, world } from './testing/current-world.fixture.ts';

useImportWorld();

describe('the config in a plan', () => {
  test('omits and reports everything in a VM config that reaches the node', async () => {
    const unsafe = {
      args: '-drive file=/dev/example',
      cdrom: '/srv/example',
      hookscript: 'local:snippets/hook.sh',
      hostpci0: '01:00.0',
      ide2: '/srv/example,media=cdrom',
      scsi1: '/dev/example',
      scsi2: 'local:100/vm-100-disk-0.raw',
      searchdomain: 'a\nargs: -S',
      serial0: '/dev/ttyS0',
      unused0: 'local:100/vm-100-disk-1.raw',
    };
    const scsi0 = 'old:0,import-from=/srv/example,discard=on';
    world.description = { config: { ...unsafe, scsi0, boot: 'order=scsi1;scsi0' } };
    const { config, omitted } = await plan();
    expect(omitted).toEqual(Object.keys(unsafe));
    expect(config).toEqual({
      boot: 'order=scsi0',
      'hardware-version': '2',
      ide2: 'none,media=cdrom',
      scsi0: 'local:1,discard=on,size=8K',
      serial0: 'socket',
    });
  });

  test('omits bind mounts, devices and raw keys, and keeps a mapped container unprivileged', async () => {
    const lxc = 'lxc.idmap: u 0 0 65536';
    const unsafe = { dev0: '/dev/example', features: 'nesting=1,mount=nfs', lxc, mp0: '/srv,mp=/srv' };
    const rootfs = { key: 'rootfs', storage: 'local', size: 0 };
    world.description = {
      type: 'lxc',
      config: { ...unsafe, rootfs: 'old:subvol-1-disk-0' },
      volumes: [rootfs],
    };
    const { config, omitted } = await plan();
    expect(omitted).toEqual(Object.keys(unsafe));
    expect(config).toEqual({ features: 'nesting=1', rootfs: 'local:8,size=8G', unprivileged: '1' });
  });

  test('keeps the user, working directory and stop signal of an application container', async () => {
    const lxc = 'lxc.init.uid: 999\nlxc.init.groups: 4,5\nlxc.init.cwd: /app\nlxc.signal.halt: SIGQUIT';
    world.description = {
      type: 'lxc',
      config: {
        lxc: `${lxc}\nlxc.hook.pre-start: /example`,
        rootfs: 'old:subvol-1-disk-0',
        unprivileged: '1',
      },
      volumes: [{ key: 'rootfs', storage: 'local', size: 0 }],
    };
    const result = await plan({}, { ...root, user: 'a@pve', isRoot: false });
    expect(result).toMatchObject({ ready: 1, config: { lxc }, omitted: ['lxc'] });
  });

  const container = {
    type: 'lxc',
    config: { mp0: '/mnt/share,mp=/data', onboot: '1', rootfs: 'old:subvol-1-disk-0', unprivileged: '1' },
    volumes: [{ key: 'rootfs', storage: 'local', size: 0 }],
  } as const;

  test.each([
    ['scsi1', '/dev/disk/by-id/example'],
    ['hostpci0', '01:00.0'],
    ['usb0', 'host=1234:5678'],
    ['virtiofs0', 'share'],
    ['args', '-drive file=/dev/example'],
  ])('does not start a VM without its %s unless that is confirmed', async (key, text) => {
    world.description = { config: { memory: '64', onboot: '1', scsi0: 'local:vm-1-disk-0', [key]: text } };
    expect(await plan()).toMatchObject({ ready: 1, incomplete: 1, resources: [{ key }] });
    await expect(world.enqueue()).rejects.toThrow(new RegExp(`without some of its data: ${key}`));
    const id = await world.enqueue({ omit: [`120:${key}`] });
    await world.run(id);
    expectImported(id);
  });

  test('disables the autostart of a guest that lacks data and stays off', async () => {
    world.description = { config: { onboot: '1', scsi0: 'local:vm-1-disk-0', scsi1: '/dev/example' } };
    await world.run(await world.enqueue({ start: false }));
    expect([world.config()?.onboot, world.isCopyRunning]).toEqual(['0', false]);
  });

  test('leaves the source running if it got a host disk while the cutover was queued', async () => {
    const id = await world.enqueue();
    world.description = { config: { scsi0: 'local:vm-1-disk-0', scsi1: '/dev/example' } };
    await world.run(id);
    expect([world.entry(id).state, world.power]).toEqual(['failed', 'on']);
  });

  test('maps a bind mount only for root', async () => {
    world.description = container;
    const targets = { set: ['120:mp0=/srv/new'] };
    expect(await plan(targets)).toMatchObject({
      ...{ ready: 1, incomplete: 0 },
      config: { mp0: '/srv/new,mp=/data', onboot: '1' },
    });
    expect((await plan(targets, { ...root, user: 'a@pve', isRoot: false })).ready).toBe(0);
  });

  test('copies a bind mount to a volume of the chosen size, and includes it in backups', async () => {
    const folder = { key: 'mp0', storage: '/mnt/share', size: 0, used: 2 ** 31 };
    world.description = { ...container, volumes: [...container.volumes, folder] };
    const copy = ['mp0'];
    expect((await plan({ copy, set: ['mp0=local:3'] })).config.mp0).toBe('local:3,backup=1,mp=/data,size=3G');
    expect((await plan({ copy, set: ['mp0=local:1'] })).blockers).toEqual(['mp0']);
    expect((await plan({ copy: ['mp0', 'mp1'], storage: 'local' })).blockers).toEqual(['mp1']);
  });

  test('includes a copied host disk or folder in backups and replication, unless the user excludes it', async () => {
    const disk = { key: 'scsi0', storage: '/dev/example', size: 8192 };
    world.description = { config: { scsi0: '/dev/example,backup=0,replicate=0,ssd=1' }, volumes: [disk] };
    const targets = { copy: ['scsi0'], storage: 'local' };
    const { config, notes } = await plan(targets);
    expect(config.scsi0).toBe('local:1,size=8K,ssd=1');
    expect(JSON.stringify(notes)).toContain('does not keep backup=0, replicate=0');
    expect((await plan({ ...targets, set: ['scsi0=backup=0'] })).config.scsi0).toBe(
      'local:1,backup=0,size=8K,ssd=1',
    );

    world.description = {
      ...container,
      config: { ...container.config, mp0: '/mnt/share,mp=/data,backup=0' },
      volumes: [...container.volumes, { key: 'mp0', storage: '/mnt/share', size: 0 }],
    };
    expect((await plan({ copy: ['mp0'], storage: 'local' })).config.mp0).toContain('backup=1');
  });

  test('keeps backup=0 on a disk that was a volume at the source', async () => {
    world.description = { config: { scsi0: 'old:disk,backup=0' } };
    expect((await plan()).config.scsi0).toContain('backup=0');
  });

  test.each([
    ['bridge=vmbr0', {}, 'e1000=00:50:56:00:00:01,bridge=vmbr0,firewall=1,tag=3'],
    ['firewall=0', { bridge: 'vmbr0' }, 'e1000=00:50:56:00:00:01,bridge=vmbr0,firewall=0,tag=3'],
    ['bridge=vmbr0,tag=4', {}, 'e1000=00:50:56:00:00:01,bridge=vmbr0,firewall=1,tag=4'],
    [
      'macaddr=00:50:56:00:00:02',
      { bridge: 'vmbr0' },
      'e1000=00:50:56:00:00:02,bridge=vmbr0,firewall=1,tag=3',
    ],
    ['virtio,bridge=vmbr0', {}, 'virtio=00:50:56:00:00:01,bridge=vmbr0'],
  ])('changes the network device of a VM with net0=%s', async (text, targets, expected) => {
    world.description = {
      config: { scsi0: 'old:disk', net0: 'e1000=00:50:56:00:00:01,bridge=old0,firewall=1,tag=3' },
      nics: [{ key: 'net0', network: 'old0' }],
    };
    const { config, blockers } = await plan({ ...targets, set: [`net0=${text}`] });
    expect([config.net0, blockers]).toEqual([expected, []]);
  });

  test('keeps the name and address of a container that gets another bridge', async () => {
    const net0 = 'name=eth0,bridge=old0,hwaddr=00:50:56:00:00:01,ip=192.0.2.9/24,type=veth';
    world.description = {
      ...container,
      config: { ...container.config, net0 },
      nics: [{ key: 'net0', network: 'old0' }],
    };
    const { config } = await plan({ set: ['net0=bridge=vmbr0'] });
    expect(config.net0?.split(',').sort()).toEqual(net0.replace('old0', 'vmbr0').split(',').sort());
  });

  test('overrides options per guest, and keeps the MAC address, VLAN and copied disk', async () => {
    world.description = {
      config: { memory: '64', tags: 'a', scsi0: 'old:disk,ssd=1', net0: 'e1000=00:50:56:00:00:01,tag=3' },
      nics: [{ key: 'net0', network: 'vmbr0' }],
    };
    const set = ['120:memory=128', 'memory=96', 'cores=2', 'net0=virtio', 'scsi0=discard=on'];
    const { config, blockers } = await plan({ set, omit: ['tags'] });
    expect(blockers).toEqual([]);
    expect(config).toEqual({
      ...{ memory: '128', cores: '2', 'hardware-version': '2' },
      net0: 'virtio=00:50:56:00:00:01,bridge=vmbr0,tag=3',
      scsi0: 'local:1,discard=on,size=8K,ssd=1',
    });
  });

  test.each([
    'memroy=64',
    'memory=much',
    'name=a\nargs: -S',
    'lock=backup',
    'scsi0=local:100/vm-100-disk-0.raw',
    'scsi1=local:32',
    'scsi2=discard=on',
    'scsi0=local:0,import-from=/srv/example',
  ])('blocks the override %j', async (entry) => {
    world.description = { config: { scsi0: 'old:disk', scsi2: '/dev/example' } };
    expect((await plan({ set: [entry] })).blockers).toEqual([entry.split('=')[0]]);
  });

  test('refuses an override for a guest that is not selected', async () => {
    await expect(plan({ set: ['121:memory=64'] })).rejects.toThrow("guest '121', which is not selected");
  });

  test.each([
    [{ 'network-map': ['DMZ=vmbr0'] }, '', true],
    [{ 'network-map': ['DMZ=vmbr0:0'] }, '', false],
    [{ 'network-map': ['DMZ=vmbr0:7'] }, ',tag=7', false],
    [{ bridge: 'vmbr0' }, ',tag=20', false],
  ])('maps a port group in VLAN 20 with %j to the tag %j', async (targets, tag, warns) => {
    world.description = {
      config: { scsi0: 'old:disk', net0: 'vmxnet3=00:50:56:00:00:01' },
      nics: [{ key: 'net0', network: 'DMZ', vlan: 20 }],
    };
    const { config, notes } = await plan(targets);
    expect(config.net0).toBe(`vmxnet3=00:50:56:00:00:01,bridge=vmbr0${tag}`);
    expect(JSON.stringify(notes).includes('has the VLAN 20')).toBe(warns);
  });
});
