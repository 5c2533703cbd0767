/** Installs the Debian package on a minimal system and over a checkout of the previous release, and upgrades it under HA. */
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ensurePackages } from '../../scripts/build/debian.ts';
import { withDebian13 } from '../support/debian13/system.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import { oldRelease } from '../support/node/old-release.ts';
import { waitFor } from '../support/node/wait.ts';
import { buildNextVersion, buildPackages } from '../support/package/debian-packages.ts';
import {
  guestStatus,
  installPackages,
  serialLogArguments,
  tinyGuestHistory,
  waitForBoots,
} from '../support/package/installed-node.ts';
import { previousRelease } from '../support/upgrade/previous-release.ts';

let packages = '';

beforeAll(async () => {
  packages = await buildPackages();
}, 900_000);
afterAll(() => rm(packages, { recursive: true, force: true }));

test('lintian reports no errors or warnings', async () => {
  await ensurePackages(['lintian']);
  const cwd = join(packages, 'repository');
  const names = (await readdir(cwd)).filter((name) => name.endsWith('.deb'));
  expect((await run('lintian', names, { cwd, okCodes: [0, 2] })).stdout).toBe('');
}, 900_000);

test('installs from the signed repository on a minimal system, without build tools or unused services', async () => {
  await withDebian13(
    { root: 'minimal', systemd: true, mounts: { '/packages': packages } },
    async (system) => {
      const source = [
        'Types: deb',
        'URIs: file:/packages/repository',
        'Suites: trixie',
        'Components: main',
        'Signed-By: /packages/repository/ryokan-archive-keyring.gpg',
      ];
      await system.run(['tee', '/etc/apt/sources.list.d/ryokan.sources'], {
        input: `${source.join('\n')}\n`,
      });
      const runningUnits = async () => {
        const list =
          'systemctl list-units --type=service,socket --state=running,listening --plain --no-legend';
        return (await system.shell(list)).split('\n').map((line) => line.split(' ')[0]);
      };
      const before = await runningUnits();
      // apt installs recommended packages by default, and they can bring services too.
      const install = 'apt-get install -y --no-remove ryokan';
      await system.shell(`apt-get update --error-on=any; ${install} --download-only`, { hostNetwork: true });
      // The system has no network from here on.
      expect(await system.shell(install)).toMatch(/^URL: https:/m);
      expect(await system.shell('command -v gcc npm || true')).toBe('');
      expect((await runningUnits()).filter((unit) => !before.includes(unit))).toEqual(['ryokan.service']);
      // This unit would delay each boot, because it waits for a bridge that is never created.
      expect(await system.shell('systemctl is-active lxc.service', { okCodes: [0, 3] })).toBe('inactive');

      await system.copyIn(
        (await buildTinyGuest(testCacheDir())).iso,
        '/var/lib/ryokan/storage/template/iso/tiny.iso',
      );
      const options = ['--memory', '128', '--cdrom', 'local:iso/tiny.iso', '--start', '1'];
      await system.run(['qm', 'create', '100', ...options, '--args', await serialLogArguments(system)]);
      await waitForBoots(system, 1);
    },
  );
}, 1_800_000);

test('takes over the service of a checkout of the previous release with a running VM', async () => {
  const mounts = { '/packages': packages };
  await withDebian13({ root: 'node', systemd: true, mounts }, async (system) => {
    await system.copyIn(await oldRelease(testCacheDir(), previousRelease), '/opt/old');
    await system.copyIn((await buildTinyGuest(testCacheDir())).iso, '/root/tiny.iso');
    await system.shell(`
      chmod 755 /opt/old
      /opt/old/ryokan install-service --data /srv/node --port 8007
      ln -s /opt/old/bin/qm /usr/local/bin/qm
      systemctl start ryokan
      timeout 200 sh -c 'until [ -e /srv/node/run/ready ]; do sleep 0.5; done' || { journalctl -u ryokan >&2; exit 1; }
      /opt/old/ryokan pvesm upload local /root/tiny.iso --data /srv/node`);
    const options = ['--memory', '128', '--cdrom', 'local:iso/tiny.iso', '--start', '1', '--onboot', '1'];
    const serial = ['--args', await serialLogArguments(system)];
    await system.run(['qm', 'create', '100', ...options, ...serial, '--data', '/srv/node']);
    await waitForBoots(system, 1);

    expect(await system.shell(installPackages)).toMatch(/^URL: https:\S+:8007/m);
    expect(await system.shell('command -v qm; ls /var/lib/ryokan 2>/dev/null || true')).toBe('/usr/sbin/qm');
    expect(await system.shell('qm status 100 --data /srv/node')).toBe('status: running');
    expect(await tinyGuestHistory(system)).toEqual({ boots: 1, shutdowns: 0 });

    await system.shell('rm -r /opt/old');
    await system.reboot();
    await waitForBoots(system, 2);
    expect(await tinyGuestHistory(system)).toEqual({ boots: 2, shutdowns: 1 });
  });
}, 1_800_000);

const rebootDryRun = `require('http').request({
  socketPath: '/var/lib/ryokan/run/daemon.sock',
  method: 'POST',
  path: '/api2/json/nodes/debian13/status',
  headers: { 'content-type': 'application/x-www-form-urlencoded' },
}, (response) => response.pipe(process.stdout)).end('command=reboot&dry-run=1')`;

/** This system has no boot loader, so the test writes what GRUB would. test/lab/kernel-trial.test.ts has the real one. */
test('reports a failed kernel, passes on the decisions about it, and holds the guests during a trial', async () => {
  await withDebian13({ root: 'node', systemd: true, mounts: { '/packages': packages } }, async (system) => {
    await system.shell(`
      ${installPackages}
      mkdir -p /boot/grub
      echo '# ryokan-kernel-trial: kernel=9.2 id=9.2-1 fallback=9.1 problem=' >/boot/grub/grub.cfg
      printf 'failed=9.2-1\\nreason=boot\\n' >/boot/grub/ryokan-kernel.env
      echo BOOT_IMAGE=/boot/vmlinuz-9.1 >/run/cmdline
      mount --bind /run/cmdline /proc/cmdline`);
    expect(await system.shell('systemctl is-active ryokan-kernel-baseline')).toBe('active');
    const findings = () => system.shell('ryokan doctor', { okCodes: [0, 1, 2] });
    const reboot = async () => (await system.run(['node', '--eval', rebootDryRun])).stdout;
    expect(await findings()).toContain('Kernel 9.2 has failed its trial');
    await system.shell('pvenode updates retry-kernel');
    expect(await findings()).not.toContain('has failed its trial');
    expect(await reboot()).toContain('starts kernel 9.2 on trial');
    await system.shell('pvenode updates accept-kernel');
    expect(await system.shell('pvenode updates status')).toContain('has been accepted');
    expect(await reboot()).toContain('without a trial');

    await system.shell(`
      qm create 100 --memory 32 --onboot 1
      mkdir -p /run/ryokan-kernel-trial
      touch /run/ryokan-kernel-trial/running
      rm /var/lib/ryokan/run/boot-id
      systemctl restart ryokan
      sleep 15`);
    expect(await system.shell('qm status 100')).toBe('status: stopped');
    await system.shell('rm /run/ryokan-kernel-trial/running');
    await expect.poll(() => system.shell('qm status 100'), { timeout: 60_000 }).toBe('status: running');
  });
}, 1_800_000);

/** Logs the time and value of each byte that the guard sends. The first is the timeout, and `V` disarms. */
const recordingWatchdog = `require('net').createServer((socket) => socket.on('data', (bytes) => {
  for (const byte of bytes) require('fs').appendFileSync('/run/watchdog.log', Date.now() + ' ' + byte + '\\n');
})).listen('/run/watchdog.sock')`;

test('an upgrade keeps an HA guest running and its watchdog armed', async () => {
  await buildNextVersion(packages);
  await withDebian13({ root: 'node', systemd: true, mounts: { '/packages': packages } }, async (system) => {
    await system.run(['systemd-run', '--quiet', 'node', '--eval', recordingWatchdog]);
    await system.shell(`
      ip link add cluster0 up type bridge; ip address add 192.0.2.10/24 dev cluster0
      ${installPackages}
      touch /run/watchdog.log
      ryokan install-service --watchdog /run/watchdog.sock
      pvecm create test --link0 192.0.2.10
      qm create 100 --memory 32
      ha-manager add vm:100`);
    const runningPid = (except?: number) =>
      waitFor(
        async () => {
          const { pid } = await guestStatus(system, 'qemu/100');
          return pid === except ? undefined : pid;
        },
        { timeout: 180, every: 1000, what: 'HA to start the VM' },
      );
    const keepalives = async () =>
      (await system.shell('cat /run/watchdog.log')).split('\n').map((line) => line.split(' ').map(Number));
    const pid = await runningPid();
    await expect.poll(async () => (await keepalives()).length, { timeout: 60_000 }).toBeGreaterThan(2);
    const timeoutMs = 1000 * Number((await keepalives())[0]?.[1]);
    const start = Date.now();

    // The guard stops the guests 9 s after the last heartbeat, so a lapse would show by the end of the wait.
    await system.shell('dpkg --install /packages/next.deb; sleep 20');

    expect(await guestStatus(system, 'qemu/100')).toMatchObject({ status: 'running', pid });
    const end = Date.now();
    const sent = (await keepalives()).filter(([time = 0]) => time >= start);
    // Any byte other than a keepalive would disarm the watchdog or set it up again.
    expect(sent.filter(([, byte]) => byte !== 0)).toEqual([]);
    const times = [start, ...sent.map(([time = 0]) => time), end];
    expect(Math.max(...times.slice(1).map((time, index) => time - Number(times[index])))).toBeLessThan(
      timeoutMs,
    );
    await system.run(['kill', '-KILL', String(pid)]);
    await runningPid(pid);
  });
}, 1_800_000);
