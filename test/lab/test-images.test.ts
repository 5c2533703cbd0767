/**
 * Boots the images used by other suites with plain QEMU, without Ryokan. A failure here points to the image
 * or the host, not to Ryokan.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { guestPicture } from '../support/browser/browser.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildDebianImage, debianLoginPrompt } from '../support/images/debian-image.ts';
import { buildInstallerIso } from '../support/images/installer-iso.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import { createPrivateNetwork, type PrivateNetwork } from '../support/network/private-network.ts';
import { waitFor } from '../support/node/wait.ts';
import { guestAgent } from '../support/vm/guest-agent.ts';
import { colorFraction, comparePictures, countColors } from '../support/vm/png.ts';
import { type RawQemu, startRawQemu } from '../support/vm/raw-qemu.ts';

let directory: string;
let qemu: RawQemu | undefined;
let network: PrivateNetwork | undefined;

beforeEach(async () => {
  directory = await mkdtemp('/tmp/ryimg-');
});

afterEach(async () => {
  await qemu?.kill();
  await network?.remove();
  qemu = undefined;
  network = undefined;
  await rm(directory, { recursive: true });
});

const virtioDisk = (file: string, format: string): string[] => [
  '-drive',
  `if=virtio,snapshot=on,format=${format},file=${file}`,
];

describe('installer ISO', () => {
  test.each([
    ['SeaBIOS', []],
    ['OVMF', ['-bios', '/usr/share/ovmf/OVMF.fd']],
  ])('shows the installer menu under %s', async (firmware, args) => {
    const { path } = await buildInstallerIso(testCacheDir());
    qemu = await startRawQemu({ directory, args: ['-cdrom', path, ...args] });
    const { qmpPath } = qemu;
    // The isolinux menu has a photo background, and the GRUB menu is a blue box on black. Both are easy to
    // tell from the firmware's text screen.
    const drawn = await waitFor(
      async () => {
        const picture = await guestPicture(qmpPath, `installer-menu-${firmware}`);
        return firmware === 'SeaBIOS' ? countColors(picture) > 1000 : colorFraction(picture, 0x0000a8) > 0.5;
      },
      { timeout: 60, every: 500, what: 'the menu on the screen' },
    );
    expect(drawn).toBe(true);
    // Pressing Return selects the first entry, which boots the installer kernel and replaces the menu.
    const menu = await guestPicture(qmpPath);
    await qemu.command('send-key', { keys: [{ type: 'qcode', data: 'ret' }] });
    await waitFor(async () => comparePictures(menu, await guestPicture(qmpPath)).equal < 0.5, {
      timeout: 60,
      every: 500,
      what: 'another screen after the menu',
    });
  });
});

describe('tiny guest', () => {
  test.each(['iso', 'disk'] as const)(
    'boots from its %s, gets a DHCP address and shuts down on the power button',
    async (from) => {
      const guest = await buildTinyGuest(testCacheDir());
      const media = from === 'iso' ? ['-cdrom', guest.iso] : virtioDisk(guest.disk, 'raw');
      qemu = await startRawQemu({
        directory,
        memory: 256,
        args: [...media, '-nic', 'user,model=virtio-net-pci'],
      });
      await qemu.waitForSerial(/ryokan-guest: ready boot=[0-9a-f-]{36}/, 60);
      await qemu.waitForSerial(/ryokan-guest: eth0 10\.0\.2\.15/, 20);
      await qemu.command('system_powerdown');
      await qemu.waitForExit(15);
      expect(await qemu.serialLog()).toContain('power button, powering off');
    },
  );
});

describe('Debian disk image', () => {
  test('boots to the login prompt, gets a DHCP lease and responds to ping and agent commands', async () => {
    const image = await buildDebianImage(testCacheDir());
    network = await createPrivateNetwork();
    await network.addTap('tap0');
    qemu = await startRawQemu({
      directory,
      prefix: network.namespace.prefix,
      args: [
        ...virtioDisk(image.path, 'qcow2'),
        ...['-netdev', 'tap,id=n0,ifname=tap0,script=no,downscript=no'],
        ...['-device', 'virtio-net-pci,netdev=n0,mac=02:00:00:00:00:07'],
      ],
    });
    const seconds = await qemu.waitForSerial(debianLoginPrompt, 240);
    console.log(`Debian image: login prompt after ${seconds.toFixed(1)} s`);
    const lease = await waitFor(async () => (await network?.leases())?.[0], {
      timeout: 30,
      what: 'a DHCP lease',
    });
    expect(lease).toMatchObject({ mac: '02:00:00:00:00:07', hostName: 'ryokan-debian' });
    expect(await network.namespace.pings(lease.address)).toBe(true);
    const agent = qemu.agentPath;
    await waitFor(() => guestAgent(agent, 'guest-ping').catch(() => undefined), {
      timeout: 30,
      what: 'the agent',
    });
    const interfaces = await guestAgent(agent, 'guest-network-get-interfaces');
    expect(JSON.stringify(interfaces)).toContain(lease.address);
    await guestAgent(agent, 'guest-shutdown', 1).catch(() => undefined);
    await qemu.waitForExit(60);
  });
});
