/** Tests of the default installation, unattended, from a CD with BIOS. Each test builds on the previous ones. */
import { open, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { sha256File } from '../images/asset-cache.ts';
import { writeBusyboxTemplate } from '../images/busybox-template.ts';
import type { ApiSession } from '../node/api-session.ts';
import { HttpClient, jsonOf } from '../node/http-client.ts';
import { presentedFingerprint } from '../node/presented-certificate.ts';
import { waitFor } from '../node/wait.ts';
import {
  addressOf,
  answerFor,
  bootNode,
  hourMs,
  type InstallerLab,
  rootPassword,
  runUnattended,
} from './lab.ts';
import type { TestMachine } from './machine.ts';

const path = '/nodes/node1';
let machine: TestMachine;
let iso: string;
let otherChecksum: string;
let root: ApiSession;

/** Returns the elapsed time and the CPU time of QEMU, in seconds. */
async function measure(action: () => Promise<unknown>) {
  const [startMs, startCpu] = [performance.now(), await machine.cpuSeconds()];
  await action();
  return { elapsed: (performance.now() - startMs) / 1000, cpu: (await machine.cpuSeconds()) - startCpu };
}

/** Inverts the last byte of the system image. The byte is padding, so the live system still boots. */
async function toggleDamage(): Promise<void> {
  const find = ['-find', '/live/filesystem.squashfs', '-exec', 'report_lba'];
  const { stdout } = await run('xorriso', ['-indev', iso, ...find]);
  const [, block, bytes] = /^File data lba: +0 , +(\d+) , +\d+ , +(\d+)/m.exec(stdout) ?? [];
  const position = Number(block) * 2048 + Number(bytes) - 1;
  const file = await open(iso, 'r+');
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, position);
  await file.write(Buffer.of(buffer.readUInt8() ^ 0xff), 0, 1, position).finally(() => file.close());
}

/** Returns a function that returns the machine, which is powered off after these tests. */
export function defaultInstallationTests(lab: InstallerLab): () => TestMachine {
  test('refuses a damaged medium before it writes to a disk', { timeout: hourMs }, async () => {
    machine = await lab.addMachine({
      firmware: 'bios',
      disks: [
        { serial: 'SYSTEM', sizeGiB: 32, bus: 'sata' },
        { serial: 'OTHER', sizeGiB: 1, bus: 'virtio' },
      ],
    });
    // A file system that needs recovery changes even when it is mounted read-only.
    await run('mke2fs', ['-q', '-t', 'ext4', '-L', 'photos', machine.diskFile('OTHER')]);
    await run('debugfs', ['-w', '-R', 'feature needs_recovery', machine.diskFile('OTHER')]);
    otherChecksum = await sha256File(machine.diskFile('OTHER'));
    const script = join(machine.directory, 'first-boot');
    await writeFile(script, '#!/bin/sh\necho ran >>/root/first-boot\n');
    const answer = answerFor(1, {
      'disk-setup': { filesystem: 'ext4', filter: { ID_SERIAL_SHORT: 'SYSTEM' } },
      'first-boot': { source: 'from-iso' },
    });
    iso = await lab.isoWithAnswer(machine, answer, ['--on-first-boot', script]);
    await toggleDamage();
    const text = await runUnattended(machine, { cd: iso }).finally(toggleDamage);
    expect(text).toMatch(/medium is damaged.*Nothing was written/s);
    expect((await stat(machine.diskFile('SYSTEM'))).blocks).toBe(0);
  });

  let byHand: Awaited<ReturnType<typeof measure>>;
  let installer: typeof byHand;

  test('unpacks the image by hand, for comparison', { timeout: hourMs }, async () => {
    await machine.run('echo 3 >/proc/sys/vm/drop_caches');
    const script = `mkfs.ext4 -q /dev/sda; mount /dev/sda /mnt
    unsquashfs -quiet -no-progress -force -dest /mnt /run/live/medium/live/filesystem.squashfs; umount /mnt`;
    byHand = await measure(() => machine.run(script, 3000));
  });

  test('installs on the disk that the filter selects', { timeout: hourMs }, async () => {
    await machine.powerOn({ cd: iso });
    await machine.chooseMenuEntry('u');
    await machine.qemu.waitForSerial(/Checking the medium|This is a root shell/, 900);
    installer = await measure(() =>
      machine.qemu.waitForSerial(/installation is complete|This is a root shell/, 3000),
    );
    console.log({ byHand, installer });
    expect(await machine.qemu.serialLog()).toMatch(/ext4.*The installation is complete/s);
    await machine.qemu.waitForExit(300);
  });

  test('takes at most twice as long as unpacking by hand', () => {
    expect(installer.cpu).toBeLessThanOrEqual(2 * byHand.cpu);
  });

  test('boots with a hardware clock in local time and without a time server', {
    timeout: hourMs,
  }, async () => {
    await bootNode(machine, { hoursAhead: 9 });
    console.log(await machine.run('grep ^== /var/log/ryokan-installer.log; systemd-analyze'));
  });

  test('serves the login page at the address and with the fingerprint on the console', async () => {
    const screen = await machine.waitForScreen(/https:.*node1 login:/s, 120);
    await lab.saveScreen(machine, 'installed-node');
    const session = await lab.logIn(addressOf(1));
    root = session.root;
    expect(screen).toContain(`https://${addressOf(1)}:8006/`);
    expect(screen.replace(/\s/g, '')).toContain(await presentedFingerprint('127.0.0.1', session.port));
    const client = new HttpClient(`https://127.0.0.1:${session.port}`);
    expect((await client.send('/').finally(() => client.close())).status).toBe(200);
  });

  test('has a certificate that is valid at the true time', async () => {
    const rows = await root.get<{ notbefore: number }[]>(`${path}/certificates/info`);
    expect(rows.map(({ notbefore }) => notbefore < Date.now() / 1000)).toEqual([true, true]);
  });

  test('has the storages and settings of the answer', async () => {
    const storages = await root.get<{ storage: string; active: number }[]>(`${path}/storage`);
    expect(storages.map(({ storage, active }) => `${storage} ${active}`).sort()).toEqual([
      'local 1',
      'local-lvm 1',
    ]);
    expect(await root.get('/access/users/root@pam')).toMatchObject({ email: 'admin@example.org' });
    expect(await root.get(`${path}/time`)).toMatchObject({ timezone: 'Asia/Tokyo' });
    expect(await root.get(`${path}/network/vmbr0`)).toMatchObject({
      bridge_ports: 'nic0',
      cidr: `${addressOf(1)}/24`,
    });
    expect(await machine.run('systemctl is-active chrony; hostname --fqdn; cat /root/first-boot')).toBe(
      'active\nnode1.example.org\nran',
    );
    const sources = await machine.run("apt-get indextargets --no-release-info --format '$(SITE)' | sort -u");
    expect(sources.split('\n').filter((site) => !/^https?:\/\/[\w.]+\.debian\.org\//.test(site))).toEqual([
      expect.stringContaining('http://10.86.0.1/ryokan/'),
    ]);
    expect(
      await machine.run(
        'dpkg --audit; apt-config dump | grep -iE "^Acquire::(Check-|https?::Proxy)" || true',
      ),
    ).toBe('');
  });

  test('accepts the root password over SSH', async () => {
    const askPassword = join(machine.directory, 'askpass');
    await writeFile(askPassword, `#!/bin/sh\necho '${rootPassword}'\n`, { mode: 0o700 });
    const output = await lab.network.namespace.run(
      ...['env', `SSH_ASKPASS=${askPassword}`, 'SSH_ASKPASS_REQUIRE=force', 'ssh', '-F', 'none'],
      ...[
        '-o',
        'StrictHostKeyChecking=no',
        '-o',
        'UserKnownHostsFile=/dev/null',
        '-o',
        'PubkeyAuthentication=no',
      ],
      ...[`root@${addressOf(1)}`, 'hostname'],
    );
    expect(output).toBe('node1\n');
  });

  test('runs a container on local-lvm that is reachable over vmbr0', { timeout: hourMs }, async () => {
    const template = join(machine.directory, 'busybox.tar.gz');
    await writeBusyboxTemplate(template, 'ip address add 10.86.0.50/24 dev eth0; ip link set eth0 up\n');
    const upload = await root.uploadFile(`${path}/storage/local/upload`, template, { content: 'vztmpl' });
    expect((await root.waitForTask(jsonOf<string>(upload).data, 300)).exitstatus).toBe('OK');
    const container = {
      vmid: 100,
      rootfs: 'local-lvm:1',
      net0: 'name=eth0,bridge=vmbr0',
      onboot: 1,
      unprivileged: 1,
    };
    await root.run('POST', `${path}/lxc`, { ...container, ostemplate: 'local:vztmpl/busybox.tar.gz' }, 900);
    await root.run('POST', `${path}/lxc/100/status/start`, {}, 900);
    await waitForContainer();
    expect(await machine.run('lvs --noheadings -o pool_lv pve/vm-100-disk-0')).toBe('data');
  });

  const waitForContainer = () =>
    waitFor(() => lab.network.namespace.pings('10.86.0.50'), {
      timeout: 600,
      what: 'a reply from the container',
    });

  test('rebuilds the initramfs when asked to pin names that are pinned', { timeout: hourMs }, async () => {
    await root.run('POST', `${path}/network/pinned-names`, {}, 1800);
    // lsinitramfs does not list the copy that the installer has appended.
    expect(await machine.run('lsinitramfs /boot/initrd.img-* | grep ryokan', 300)).toContain(
      '50-ryokan-nic0.link',
    );
  });

  test('refuses to erase the node when the ISO boots again', { timeout: hourMs }, async () => {
    await machine.shutDown();
    const before = (await stat(machine.diskFile('SYSTEM'))).mtimeMs;
    // No key is pressed, as when the disc was left in the drive.
    await machine.powerOn({ cd: iso });
    await machine.waitForShell();
    expect(await machine.waitForScreen(/This is a root shell/)).toContain('No disk was changed.');
    await lab.saveScreen(machine, 'second-boot');
    await machine.shutDown();
    expect((await stat(machine.diskFile('SYSTEM'))).mtimeMs).toBe(before);

    await bootNode(machine);
    await waitForContainer();
    expect(await machine.run('cat /root/first-boot')).toBe('ran');
    // The polling loop of the container's init would take a share of the only CPU from later tests.
    await machine.run('pct set 100 --onboot 0', 900);
    await machine.shutDown();
  });

  test('has never written to the other disk', async () => {
    expect(await sha256File(machine.diskFile('OTHER'))).toBe(otherChecksum);
  });

  return () => machine;
}
