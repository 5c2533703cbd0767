import { expect, it } from 'vitest';
import { type PresenterContext, presenterOf } from './presenters.ts';

it('prints the raw LXC lines of a container after its options, as in the file', () => {
  const lxc = [
    ['lxc.mount.entry', '/dev/net dev/net none bind'],
    ['lxc.cgroup2.devices.allow', 'c 10:200 rwm'],
  ];
  expect(presenterOf('pct config')?.({ memory: 64, lxc, digest: 'a' }, {} as PresenterContext)).toBe(
    'memory: 64\nlxc.mount.entry: /dev/net dev/net none bind\nlxc.cgroup2.devices.allow: c 10:200 rwm\n',
  );
});
