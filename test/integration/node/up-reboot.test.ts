/** A node that `up` has started from a checkout, on Debian 13 with systemd and without the service. */
import { afterAll, test as anywhere, beforeAll, expect } from 'vitest';
import { projectRoot } from '../../../scripts/checkout.ts';
import { Debian13 } from '../../support/debian13/system.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import { serialLogArguments, tinyGuestHistory, waitForBoots } from '../../support/package/installed-node.ts';

/** `./ryokan test debian13` sets this variable. Its system cannot boot a second system. */
const test = anywhere.skipIf(process.env.RYOKAN_TEST_PREBUILT !== undefined);

// The launcher `./ryokan` could rebuild the checkout, which other tests are using.
const ryokan = '/checkout/dist/ryokan';
let system: Debian13;

beforeAll(async () => {
  system = await Debian13.start({ root: 'node', systemd: true, mounts: { '/checkout': projectRoot } });
  await system.copyIn((await buildTinyGuest(testCacheDir())).iso, '/root/tiny.iso');
}, 3_600_000);
afterAll(() => system?.stop());

test('up says how to start at boot, and a reboot shuts its guests down cleanly', async () => {
  expect(await system.shell(`${ryokan} up --detach 2>&1`)).toContain('ryokan install-service');
  await system.shell('install -D -m 644 /root/tiny.iso /var/lib/ryokan/storage/template/iso/tiny.iso');
  const options = [
    '--memory',
    '128',
    '--cdrom',
    'local:iso/tiny.iso',
    '--args',
    await serialLogArguments(system),
  ];
  await system.run(['qm', 'create', '100', ...options, '--start', '1']);
  await waitForBoots(system, 1);
  await system.reboot();
  expect(await tinyGuestHistory(system)).toEqual({ boots: 1, shutdowns: 1 });
}, 600_000);

test('install-service takes over the guests of up without stopping them', async () => {
  await system.shell(`${ryokan} up --detach; qm start 100`);
  await waitForBoots(system, 2);
  await system.shell(`${ryokan} install-service`);
  expect(await system.shell("systemctl show --property=ExecStop --value 'ryokan-up-*'")).toBe('');
  expect(await tinyGuestHistory(system)).toEqual({ boots: 2, shutdowns: 1 });
}, 600_000);
