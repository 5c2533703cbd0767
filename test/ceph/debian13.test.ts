/** The package with Debian 13's Ceph under systemd, with Ceph's default settings instead of the lab's. */
import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Debian13 } from '../support/debian13/system.ts';
import { buildPackages } from '../support/package/debian-packages.ts';
import { installPackages } from '../support/package/installed-node.ts';

let packages = '';
let system: Debian13;
const timeout = 600_000;

beforeAll(async () => {
  packages = await buildPackages();
  system = await Debian13.start({ root: 'node', systemd: true, mounts: { '/packages': packages } });
  const install = 'apt-get install -y --no-install-recommends ceph-base ceph-mon ceph-mgr';
  await system.shell(`apt-get update; ${install} --download-only`, { hostNetwork: true });
  await system.shell(`${install} --no-download; ${installPackages}
    ip link add ceph0 up type veth peer name ceph1
    ip link set ceph1 up
    ip address add 192.0.2.1/24 dev ceph0
    pveceph init --network 192.0.2.0/24
    pveceph mon create`);
}, 3_600_000);

afterAll(async () => {
  await system?.stop();
  if (packages) await rm(packages, { recursive: true });
});

const ceph = async (command: string) => JSON.parse(await system.shell(`ceph --format json ${command}`));

test('loads the modules of the manager', { timeout }, async () => {
  await expect.poll(() => ceph('mgr stat'), { timeout, interval: 2000 }).toMatchObject({ available: true });
  const modules: { can_run: boolean; name: string; error_string: string }[] = (await ceph('mgr dump'))
    .available_modules;
  const failed = modules.filter(({ error_string }) => error_string.includes('PyO3'));
  expect(failed.map(({ name }) => name)).toEqual([]);
  expect(await ceph('balancer status')).toMatchObject({ active: true });
  expect(await ceph('osd pool autoscale-status')).toEqual([]);
  // Ceph would warn about each crash report for two weeks.
  expect(await system.shell('find /var/lib/ceph/crash -name meta -exec cat {} +')).toBe('');
  expect(Object.keys((await ceph('health')).checks).join()).not.toContain('MGR_');
});

test('lets a module hash passwords with the real bcrypt', async () => {
  const script = 'import bcrypt as b; print(b.__file__, b.checkpw(b"a", b.hashpw(b"a", b.gensalt(4))))';
  const { stdout } = await system.run(['python3', '-c', script], { cwd: '/usr/share/ceph/mgr' });
  expect(stdout.trim()).toBe('/usr/share/ceph/mgr/bcrypt.py True');
});
