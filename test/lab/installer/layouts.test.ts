/**
 * An installation takes minutes, so each of three machines has other hardware, another layout and another source of its
 * answer. The two mirrors then lose a disk. test/integration/cluster/first-boot.test.ts covers joining a cluster.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import {
  addressOf,
  answerFor,
  bootNode,
  hourMs,
  InstallerLab,
  installUnattended,
} from '../../support/installer/lab.ts';
import type { TestMachine } from '../../support/installer/machine.ts';
import { addToZfsPool, buildZfsPackage } from '../../support/installer/prebuilt-zfs.ts';
import { type Servers, startServers } from '../../support/installer/servers.ts';
import { waitFor } from '../../support/node/wait.ts';

const lab = new InstallerLab();
const slow = { timeout: 2 * hourMs };
let servers: Servers;
let machines: Record<'btrfs' | 'md' | 'zfs', TestMachine>;

beforeAll(async () => {
  servers = await startServers(lab.network.namespace, lab.folder);
  const mirror = ['FIRST', 'SECOND'].map((serial) => ({ serial, sizeGiB: 16, bus: 'virtio' as const }));
  machines = {
    btrfs: await lab.addMachine({ firmware: 'bios', disks: mirror }),
    md: await lab.addMachine({
      firmware: 'secure-boot',
      disks: [...mirror, { serial: 'ANSWER', sizeGiB: 1, bus: 'virtio' }],
      networkCards: 2,
      vlan: 20,
    }),
    zfs: await lab.addMachine({
      firmware: 'uefi',
      disks: [
        { serial: 'SYSTEM', sizeGiB: 32, bus: 'nvme', sectorBytes: 4096 },
        ...['DATA1', 'DATA2'].map((serial) => ({ serial, sizeGiB: 4, bus: 'virtio' as const })),
      ],
    }),
  };
});
afterAll(() => servers.stop());

/** An earlier system with the same partitions and names, so that its signatures are where the new ones will be. */
const useDisks = `for disk in /dev/vda /dev/vdb; do sgdisk -n 1:2048:+1M -n 2:0:+512M -n 3:0:0 $disk; done; udevadm settle
  mdadm --create /dev/md/system --run --assume-clean --level=1 --raid-devices=2 /dev/vda3 /dev/vdb3
  vgcreate pve /dev/md/system; lvcreate -n root -L 1G pve; mkfs.ext4 -q /dev/pve/root; mkfs.vfat /dev/vda2
  udevadm settle; vgchange -an pve; mdadm --stop /dev/md/system; udevadm settle`;

/** The argument shows which menu a boot has used. */
const addArgument = (argument: string) =>
  `echo 'GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX ${argument}"' >/etc/default/grub.d/test.cfg`;

/** The kernel's package builds its initramfs and the menu as in an update. With all modules, that takes ten minutes. */
const updateKernel = `${addArgument('test.updated')}
  (echo COMPRESSLEVEL=1; echo MODULES=dep) >/etc/initramfs-tools/conf.d/test
  rm /boot/initrd.img-*; dpkg-reconfigure "linux-image-$(uname -r)"`;

// This takes 45 minutes, so it uses the second core while the mirrors use the first.
test.concurrent(
  'installs ext4 on a 4Kn disk, and ZFS for guest data: UEFI, CD, answer on the ISO',
  slow,
  (context) =>
    lab.checkpoint(context, 'zfs', [machines.zfs], async () => {
      const machine = machines.zfs;
      const data = { raid: 'raid1', filter: { ID_SERIAL: 'DATA*' } };
      const setup = { filesystem: 'ext4', 'disk-list': ['nvme0n1'], 'zfs-data': data };
      const prepared = await lab.isoWithAnswer(machine, answerFor(3, { 'disk-setup': setup }));
      const cd = join(machine.directory, 'with-module.iso');
      await addToZfsPool(prepared, await buildZfsPackage(lab.iso, lab.savedDisks), cd);
      await installUnattended(machine, { cd });
    }),
);

describe.concurrent('mirrors', () => {
  const inOrder = { concurrent: false };

  describe('installation', inOrder, () => {
    test(
      'md with XFS on used disks: Secure Boot, USB, answer on a partition, bond and VLAN',
      slow,
      (context) =>
        lab.checkpoint(context, 'md', [machines.md], async () => {
          const machine = machines.md;
          const bond = { mode: 'active-backup', members: machine.macAddresses };
          const address = { cidr: `${addressOf(2)}/24`, gateway: '10.86.0.1', dns: '10.86.0.1' };
          const answer = answerFor(2, {
            network: { source: 'from-answer', ...address, bond, vlan: { vid: 20 } },
            'disk-setup': { filesystem: 'xfs', md: { raid: 'raid1' }, 'disk-list': ['vda', 'vdb'] },
            'first-boot': { source: 'from-url', url: 'http://10.86.0.1/script' },
            'post-installation-webhook': { url: 'http://10.86.0.1/webhook', 'auth-token': 'hook' },
          });
          await servers.offer('script', '#!/bin/sh\necho ran >>/root/first-boot\n');
          await writeFile(join(machine.directory, 'answer.toml'), answer);
          await run('mkfs.vfat', ['-n', 'PROXMOX-AIS', machine.diskFile('ANSWER')]);
          await run('mcopy', [
            '-i',
            machine.diskFile('ANSWER'),
            join(machine.directory, 'answer.toml'),
            '::',
          ]);
          await installUnattended(machine, {
            usb: await lab.prepareIso(machine, ['--fetch-from', 'partition']),
            beforeInstaller: useDisks,
          });
          expect((await servers.received('webhook')).body).toMatchObject({
            fqdn: 'node2.example.org',
            token: 'hook',
          });
        }),
    );

    test('btrfs: BIOS, CD, answer from the server that DHCP names', slow, (context) =>
      lab.checkpoint(context, 'btrfs', [machines.btrfs], async () => {
        const machine = machines.btrfs;
        const setup = { filesystem: 'btrfs', btrfs: { raid: 'raid1' }, 'disk-list': ['vda', 'vdb'] };
        await servers.offer('answer', answerFor(1, { 'disk-setup': setup }));
        const options = ['--fetch-from', 'http', '--answer-auth-token-file', '-'];
        await installUnattended(machine, { cd: await lab.prepareIso(machine, options, 'lab:secret\n') });
        expect(await servers.received('answer')).toMatchObject({
          headers: { authorization: 'Bearer lab:secret' },
          body: { network_interfaces: [{ mac: machine.macAddresses[0] }] },
        });
      }),
    );
  });

  describe('md mirror', inOrder, () => {
    afterAll(() => machines.md.powerOff());

    test(
      'boots with Secure Boot, survives the loss of either link, and updates the kernel',
      slow,
      (context) =>
        lab.checkpoint(context, 'md-updated', [machines.md], async () => {
          const machine = machines.md;
          await bootNode(machine, { skipsNode: true });
          expect(await machine.run('mokutil --sb-state; findmnt -n -o FSTYPE /')).toBe(
            'SecureBoot enabled\nxfs',
          );
          // Without the USB controller of the installation, one card has moved into the other's PCI slot.
          expect(await machine.run('dmesg | grep -o "renamed from [a-z]*"')).toBe(
            'renamed from eth\nrenamed from eth',
          );
          for (const card of [0, 1]) {
            await machine.setLink(card, false);
            await waitFor(() => lab.network.namespace.pings(addressOf(2)), {
              timeout: 120,
              what: 'a reply over the bond',
            });
            await machine.setLink(card, true);
          }
          await machine.run(updateKernel, 3000);
          await machine.run('mdadm --wait /dev/md/system || true', 3000);
          await machine.shutDown();
        }),
    );
  });

  describe('btrfs mirror', inOrder, () => {
    // biome-ignore lint/suspicious/noDuplicateTestHooks: the rule does not recognize a `describe` with options
    afterAll(() => machines.btrfs.powerOff());

    test('waits for no disk while it is complete, and updates the kernel', slow, (context) =>
      lab.checkpoint(context, 'btrfs-updated', [machines.btrfs], async () => {
        await bootNode(machines.btrfs, { skipsNode: true });
        expect(await machines.btrfs.qemu.serialLog()).not.toContain('Waiting up to');
        await machines.btrfs.run(updateKernel, 3000);
        await machines.btrfs.shutDown();
      }),
    );

    test('boots without the disk FIRST, and updates the boot menu in that state', slow, (context) =>
      lab.checkpoint(context, 'btrfs-degraded', [machines.btrfs], async () => {
        // Without boot entries, the firmware needs the fallback loader on the remaining disk.
        await machines.btrfs.resetFirmware();
        await bootNode(machines.btrfs, { without: 'FIRST', skipsNode: true });
        expect(await machines.btrfs.run('cat /proc/cmdline')).toContain('test.updated');
        await expect(machines.btrfs.run('grub-probe.distrib --target=device /')).rejects.toThrow('error');
        await machines.btrfs.run(
          `${addArgument('test.degraded')}; /etc/kernel/postinst.d/zz-update-grub`,
          900,
        );
        expect(await machines.btrfs.run('cat /boot/grub/grub.cfg')).toMatch(
          /linux\s.* root=UUID=.* test.degraded/,
        );
        await machines.btrfs.shutDown();
      }),
    );
  });
});

const identity = `cat /etc/machine-id /etc/iscsi/initiatorname.iscsi /etc/nvme/hostnqn /etc/nvme/hostid
  cut -d " " -f 2 /etc/ssh/ssh_host_*_key.pub
  for name in ca node; do openssl pkey -pubout -in /var/lib/ryokan/pki/$name.key | sha256sum; done`;
const identities = new Set<string>();

test.for([
  // The time server must correct this clock before the node issues its certificates.
  {
    name: 'btrfs',
    number: 1,
    hoursAhead: 1000,
    storages: ['btrfs', 'dir'],
    command: 'cat /proc/cmdline',
    output: /test.degraded/,
  },
  {
    name: 'md',
    number: 2,
    storages: ['dir', 'lvmthin'],
    command: 'cat /proc/cmdline /proc/mdstat /root/first-boot',
    output: /test.updated.*\[2\/1\].*\nran$/s,
  },
  {
    name: 'zfs',
    number: 3,
    storages: ['dir', 'lvmthin', 'zfspool'],
    command: 'zpool list -H -o name,health',
    output: /^rpool\tONLINE$/,
  },
] as const)(
  'starts the $name node with its storages, and with keys and IDs of its own',
  slow,
  async (layout, context) => {
    const machine = machines[layout.name];
    context.onTestFinished(() => machine.powerOff());
    const isMirror = layout.name !== 'zfs';
    if (isMirror) await machine.resetFirmware();
    await bootNode(machine, {
      ...(isMirror && { without: 'FIRST' }),
      ...('hoursAhead' in layout && { hoursAhead: layout.hoursAhead }),
    });
    expect.soft(await machine.run(layout.command)).toMatch(layout.output);
    const { root } = await lab.logIn(addressOf(layout.number));
    const node = `/nodes/node${layout.number}`;
    const activeStorages = async () =>
      (await root.get<{ type: string; active: number }[]>(`${node}/storage`))
        .flatMap(({ type, active }) => (active ? [type] : []))
        .sort();
    // On a busy emulated machine, a storage misses the time limit of some status queries.
    await expect.poll(activeStorages, { timeout: 300_000, interval: 5000 }).toEqual(layout.storages);
    const certificates = await root.get<{ notbefore: number }[]>(`${node}/certificates/info`);
    expect.soft(certificates.map(({ notbefore }) => notbefore < Date.now() / 1000)).toEqual([true, true]);
    const known = identities.size;
    for (const value of (await machine.run(identity)).split('\n')) identities.add(value);
    expect(identities.size - known).toBe(9);
  },
);
