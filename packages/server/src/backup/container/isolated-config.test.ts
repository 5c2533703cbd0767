import { expect, test } from 'vitest';
import { isolatedContainerConfig } from './isolated-config.ts';

const common = { hookscript: 'local:snippets/hook.sh', onboot: '1', protection: '1', 'future-option': '1' };

test('a temporary container gets storage volumes, but no bind mounts, devices or raw LXC options', () => {
  const allowed = {
    memory: '64',
    unprivileged: '1',
    rootfs: 'local:100/vm-100-disk-0.raw',
    mp0: 'local:100/vm-100-disk-1.raw,mp=/data,backup=1',
  };
  const original = {
    ...common,
    ...allowed,
    mp1: '/srv/live,mp=/live',
    mp2: '/dev/sdb,mp=/disk',
    dev0: '/dev/ttyUSB0',
    net0: 'name=eth0,bridge=vmbr0',
    lxc: 'lxc.mount.entry: /srv/live live none bind 0 0',
  };
  expect(isolatedContainerConfig(original)).toEqual(allowed);
});

test('a temporary container stays unprivileged without its raw ID mapping', () => {
  const original = { unprivileged: '0', lxc: 'lxc.idmap: u 0 200000 65536\nlxc.idmap: g 0 200000 65536' };
  expect(isolatedContainerConfig(original)).toEqual({ unprivileged: '1' });
});
