/**
 * Follows the Debian package through its life on Debian 13 with systemd. Each test continues where the previous
 * one ended. Containers need the memory controller of cgroup v2, which this system may lack, so
 * test/lab/kvm-machine.test.ts covers them under systemd.
 *
 * @module-tag safety
 */
import { readFile, rm } from 'node:fs/promises';
import { clientCommands } from '@ryokan/admin/client-commands.ts';
import { installedVersion } from '@ryokan/server/host/version.ts';
import { afterAll, afterEach, test as anywhere, beforeAll, beforeEach, expect } from 'vitest';
import { inProject, projectRoot } from '../../../scripts/checkout.ts';
import { Debian13 } from '../../support/debian13/system.ts';
import { testCacheDir } from '../../support/images/asset-cache.ts';
import { buildTinyGuest } from '../../support/images/tiny-guest.ts';
import { commandsIn } from '../../support/node/manual-commands.ts';
import { waitFor } from '../../support/node/wait.ts';
import { buildNextVersion, buildPackages } from '../../support/package/debian-packages.ts';
import {
  guestStatus,
  installPackages,
  printJournal,
  pvesh,
  serialLogArguments,
  tinyGuestHistory,
  waitForBoots,
} from '../../support/package/installed-node.ts';
import { vmWizardOptions } from '../../support/package/wizard-defaults.ts';
import {
  checkCephInstallation,
  checkHistory,
  checkInterruptedInstallation,
  checkRefresh,
  checkRemovals,
} from './package-updates.ts';

/** `./ryokan test debian13` sets this variable. Its system cannot download build tools or boot a second system. */
const test = anywhere.skipIf(process.env.RYOKAN_TEST_PREBUILT !== undefined);

const node = '/nodes/debian13';
let packages = '';
let system: Debian13;

beforeAll(async () => {
  packages = await buildPackages();
  const mounts = { '/packages': packages, '/checkout': projectRoot };
  system = await Debian13.start({ root: 'node', systemd: true, mounts });
  await system.copyIn((await buildTinyGuest(testCacheDir())).iso, '/root/tiny.iso');
}, 3_600_000);

let hasFailed = false;

// After a failure, the later steps would only wait for their timeouts.
beforeEach(({ skip }) => skip(hasFailed, 'an earlier step has failed'));

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  hasFailed = true;
  await printJournal(system);
});

afterAll(async () => {
  await system?.stop();
  if (packages) await rm(packages, { recursive: true });
});

test('the installation ends with a running node and prints its address', async () => {
  await system.shell('rm /usr/bin/gcc');
  const output = await system.shell(installPackages);
  expect(output).toMatch(/^URL: https:\/\/\S+:8006/m);
  expect(output).toContain('Password: in the file /var/lib/ryokan/initial-admin-password');
  expect(await system.shell('systemctl is-active ryokan ryokan-guests ryokan-san')).toBe(
    'active\nactive\nactive',
  );
  expect(await system.shell('ryokan --version')).toBe(`ryokan ${installedVersion()}`);
  expect(await pvesh(system, 'get', `${node}/version`)).toMatchObject({
    product: `Ryokan ${installedVersion()}`,
  });
  const files = clientCommands.flatMap(({ name, folder }) => [
    `${folder}/${name}`,
    `/usr/share/man/man8/${name}.8.gz`,
    `/usr/share/bash-completion/completions/${name}`,
  ]);
  await system.run(['stat', '--dereference', ...files]);
});

test('the service creates no new node while its data folder is missing, and starts when it appears', async () => {
  await system.shell('systemctl stop ryokan; mkdir /srv/late; mount --bind /srv/late /var/lib/ryokan');
  await expect(system.shell('systemctl start ryokan')).rejects.toThrow();
  expect(await system.shell('ls -A /srv/late')).toBe('');
  await system.shell('ryokan down');
  expect(await system.shell('systemctl is-active ryokan', { okCodes: [3] })).toMatch(/^(inactive|failed)$/);
  await expect(system.shell('systemctl start ryokan')).rejects.toThrow();
  await system.shell('umount /var/lib/ryokan');
  const state = () => system.shell('systemctl is-active ryokan', { okCodes: [0, 3] });
  await expect.poll(state, { timeout: 120_000, interval: 500 }).toBe('active');
});

test('the guests unit starts again after it was stopped', async () => {
  await system.shell('systemctl stop ryokan-guests');
  const state = () => system.shell('systemctl is-active ryokan-guests', { okCodes: [0, 3] });
  await expect.poll(state, { timeout: 120_000, interval: 500 }).toBe('active');
});

test('install-service applies its options and replaces a node that up has started', async () => {
  await system.shell('ryokan down; ryokan up --detach');
  const output = await system.shell('ryokan install-service --with-nat-bridge --port 8007');
  expect(output).toMatch(/^URL: +https:\/\/\S+:8007/m);
  expect(await system.shell('systemctl show --property NRestarts --value ryokan')).toBe('0');
  expect(await system.shell('ip -brief address show vmbr0')).toContain('10.77.0.1/24');
});

test("runs a VM with the wizard's defaults", async () => {
  await system.shell(`
    pvesm upload local /root/tiny.iso
    mkdir /root/tree; echo hello >/root/tree/letter.txt; head -c 8M /dev/urandom >/root/tree/noise
    mke2fs -q -t ext4 -d /root/tree /var/tmp/disk.raw 32M`);
  // With two emulated CPUs on a busy host, the guest's kernel sometimes stalls while it boots.
  const vm = await vmWizardOptions({ iso: 'local:iso/tiny.iso', onboot: true, cores: '1' });
  const disk = ['--scsi1', 'local:0,import-from=/var/tmp/disk.raw'];
  await system.run([
    '/usr/sbin/qm',
    'create',
    '100',
    ...vm,
    ...disk,
    '--args',
    await serialLogArguments(system),
  ]);
  await waitForBoots(system, 1);
});

test('an upgrade interrupts neither the guests nor a running backup', async () => {
  await buildNextVersion(packages);
  await system.shell('pvesm add dir store --path /srv/store --content backup --deduplicate 1');
  const { pid } = await guestStatus(system, 'qemu/100');
  const daemonPid = () => system.shell('systemctl show --property MainPID --value ryokan');
  const oldDaemon = await daemonPid();
  // The hook script holds the backup until the upgrade is over.
  const hook = `#!/bin/sh
    [ "$1" = backup-start ] || exit 0
    touch /run/backup-started; until [ -e /run/upgraded ]; do sleep 0.2; done`;
  await system.shell('mkdir -p /var/lib/ryokan/storage/snippets');
  await system.run(['tee', '/var/lib/ryokan/storage/snippets/hook.sh'], { input: hook });
  await system.shell(`
    chmod 755 /var/lib/ryokan/storage/snippets/hook.sh
    systemd-run --quiet vzdump 100 --storage store --script local:snippets/hook.sh
    timeout 120 sh -c 'until [ -e /run/backup-started ]; do sleep 0.2; done' || { journalctl -n 20 >&2; exit 1; }`);
  const active = ['--typefilter', 'vzdump', '--source', 'active'];
  const [task] = await pvesh<Array<{ upid: string }>>(system, 'get', `${node}/tasks`, ...active);

  await system.shell('dpkg --install /packages/next.deb; touch /run/upgraded');

  expect(await daemonPid()).not.toBe(oldDaemon);
  const finished = async () =>
    (await pvesh<{ exitstatus?: string }>(system, 'get', `${node}/tasks/${task?.upid}/status`)).exitstatus;
  expect(await waitFor(finished, { timeout: 180, every: 1000, what: 'the backup' })).toBe('OK');
  expect(await guestStatus(system, 'qemu/100')).toMatchObject({ status: 'running', pid });
});

test('restores a file from the backup', async () => {
  const content = `${node}/storage/store/content`;
  const [backup] = await pvesh<Array<{ volid: string }>>(system, 'get', content, '--vmid', '100');
  const restore = `${node}/storage/store/file-restore`;
  const volume = String(backup?.volid);
  let entry = { filepath: '/', text: '', leaf: false };
  while (!entry.leaf) {
    const options = ['--volume', volume, '--filepath', entry.filepath];
    const entries = await pvesh<Array<typeof entry>>(system, 'get', `${restore}/list`, ...options);
    const next = entries.find(({ text }) => /scsi1|letter/.test(text)) ?? entries[0];
    if (!next) throw new Error(`${entry.text} is listed as empty`);
    entry = next;
  }
  const token = await pvesh<{ value: string }>(
    system,
    'create',
    '/access/users/root@pam/token/test',
    '--privsep',
    '0',
  );
  const url = `https://127.0.0.1:8007/api2/json${restore}/download?${new URLSearchParams({ volume, filepath: entry.filepath })}`;
  const download =
    'fetch(process.argv[1], { headers: { Authorization: process.argv[2] } }).then((r) => r.text()).then(console.log)';
  const { stdout } = await system.run(
    ['node', '-e', download, url, `PVEAPIToken=root@pam!test=${token.value}`],
    {
      env: { NODE_EXTRA_CA_CERTS: '/var/lib/ryokan/pki/ca.pem' },
    },
  );
  expect(stdout.trim()).toBe('hello');
});

test(
  'updates: a refresh fails for a missing repository, and lists updates with their changelogs',
  () => checkRefresh(system, packages),
  300_000,
);

test(
  'updates: an installation outlives a restart of the daemon and the death of its worker',
  () => checkInterruptedInstallation(system),
  600_000,
);

test('updates: the history has the user, the output and the changelog', () => checkHistory(system), 300_000);

test('updates: a removal needs consent', () => checkRemovals(system, packages), 300_000);

test(
  'pveceph install takes Ceph from an added repository',
  () => checkCephInstallation(system, packages),
  300_000,
);

test('a reboot shuts the guests down cleanly and starts them again', async () => {
  await system.reboot();
  await waitForBoots(system, 2);
  expect(await tinyGuestHistory(system)).toEqual({ boots: 2, shutdowns: 1 });
});

test('a reboot shuts the guests down cleanly while the node is stopped', async () => {
  await system.shell('systemctl stop ryokan');
  await system.reboot();
  await waitForBoots(system, 3);
  expect(await tinyGuestHistory(system)).toEqual({ boots: 3, shutdowns: 2 });
});

/** Runs a code block of the manual's section "Uninstall" in the checkout, and confirms apt's question. */
async function uninstall(method: 'package' | 'checkout'): Promise<void> {
  const section =
    (await readFile(inProject('docs/guide/install.md'), 'utf8')).split('## Uninstall\n')[1] ?? '';
  const [forPackage = '', forCheckout = ''] = section.split(
    /\*\*Checkout or npm\.\*\*|## Uninstall a witness/,
  );
  const commands = commandsIn(method === 'package' ? forPackage : forCheckout);
  const script = ['sudo() { "$@"; }', ...commands].join('\n');
  await system.run(['bash', '-ec', script], { cwd: '/checkout', input: 'y\n' });
}

const disks = () => system.shell('ls /var/lib/ryokan/storage/images/*');

test('removal shuts the guests down even if the node cannot start, and purge keeps their disks', async () => {
  const before = await disks();
  await system.shell(
    'systemctl stop ryokan; cd /var/lib/ryokan; cp node.json /root; echo damaged >node.json',
  );
  await uninstall('package');
  await system.shell('cp /root/node.json /var/lib/ryokan');
  expect(await tinyGuestHistory(system)).toEqual({ boots: 3, shutdowns: 3 });
  expect(await disks()).toBe(before);
  await system.shell('test ! -e /usr/lib/ryokan; test ! -e /usr/sbin/qm; test ! -e /var/lib/ryokan-builds');
});

test("the manual's commands uninstall a checkout, shut its guests down and keep their disks", async () => {
  const before = await disks();
  // The launcher `./ryokan` could rebuild the checkout, which other tests are using.
  await system.shell('/checkout/dist/ryokan install-service; qm start 100');
  await waitForBoots(system, 4);

  await uninstall('checkout');

  expect(await tinyGuestHistory(system)).toEqual({ boots: 4, shutdowns: 4 });
  await system.reboot();
  expect(await disks()).toBe(before);
  const leftovers = `
    find /etc/systemd/system /var/lib -maxdepth 2 -name 'ryokan[-.]*' ! -path '/var/lib/ryokan/*'
    find /usr/local/bin /usr/bin /usr/sbin -lname '/checkout/*'
    find /sys/class/net -name vmbr0`;
  expect(await system.shell(leftovers)).toBe('');
});
