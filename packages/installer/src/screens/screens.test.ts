import { httpReceiver, mailReceiver } from '@ryokan/server/notifications/testing/notification-testbed.ts';
import { describe, expect, test } from 'vitest';
import { InstallError } from '../install/machine.ts';
import { sendTestAlert } from '../run/test-alert.ts';
import { sampleDisk, sampleInventory } from '../run/testing/live-testbed.ts';
import { keys, startScreens, type User } from './testing/screens-testbed.ts';

const answers: Readonly<Record<string, (user: User) => Promise<void>>> = {
  'System disk': (user) => user.click('nvme1n1'),
  'Location and keyboard': (user) => user.choose('Country', 'jap'),
  Alerts: (user) => user.choose('Destination', 'later'),
  async Administrator(user) {
    await user.fill('Password', 'correct horse');
    await user.fill('Confirm password', 'correct horse');
    await user.fill('Email address', 'ops@lab.internal');
  },
};

async function next(user: User): Promise<void> {
  const before = user.title();
  await user.click(before === 'License' ? 'I agree' : 'Next');
  expect(user.title(), user.screen()).not.toBe(before);
}

/** Gives the usual answers on each screen before the one with this title. */
async function advanceTo(user: User, title: string): Promise<User> {
  while (!user.title().startsWith(title)) {
    await answers[user.title()]?.(user);
    await next(user);
  }
  return user;
}

async function finish(user: User): Promise<void> {
  await advanceTo(user, 'Confirm');
  await user.press('erase', keys.enter, keys.enter);
}

/** Returns the line after the one that contains `label`. */
const below = (user: User, label: string) => {
  const lines = user.screen().split('\n');
  return lines[lines.findIndex((line) => line.includes(label)) + 1];
};

describe('an interactive installation', () => {
  test('installs what was entered, with the values from DHCP', async () => {
    const user = await startScreens();
    await finish(user);
    expect(user.installed).toHaveLength(1);
    expect(user.installed[0]).toMatchObject({
      plan: {
        disks: [{ path: '/dev/nvme1n1' }],
        system: {
          fqdn: 'pve1.lab.internal',
          timezone: 'Asia/Tokyo',
          keyboard: 'jp',
          mailto: 'ops@lab.internal',
        },
        network: { cidr: '192.168.1.20/24', ports: [{ currentName: 'eno2' }] },
        storages: [{ id: 'local' }, { id: 'local-lvm' }],
      },
      secrets: { rootPassword: { plain: 'correct horse' } },
    });
    expect(user.screen()).toContain('https://192.168.1.20:8006/');
    await user.press(keys.enter);
    expect(await user.ending).toBe('reboot');
  });

  test('installs a mirror, a ZFS pool, a bond and a VLAN', async () => {
    const user = await advanceTo(await startScreens(), 'System disk');
    await user.choose('RAID', 'mirror');
    for (const label of ['nvme0n1', 'nvme1n1', 'Add a ZFS pool', 'Next', 'sda']) await user.click(label);
    expect(user.screen()).not.toContain('nvme');
    await user.choose('RAID', 'raid 0');
    await advanceTo(user, 'Network');
    await user.fill('VLAN tag', '30');
    for (const label of ['Combine', 'eno1', 'eno2']) await user.click(label);
    await user.choose('Bond mode', 'lacp');
    await finish(user);
    expect(user.installed[0]?.plan).toMatchObject({
      disks: [{ role: 'system' }, { role: 'system' }, { path: '/dev/sda', role: 'zfs-data' }],
      mirror: {},
      network: { bondMode: '802.3ad', vlan: 30, ports: [{ currentName: 'eno1' }, { currentName: 'eno2' }] },
    });
  });

  test('goes back through every screen and keeps the entries', async () => {
    const user = await advanceTo(await startScreens(), 'Summary');
    const summary = user.screen();
    await next(user);
    await user.press('erase');
    for (let count = 0; count < 8; count++) await user.click('Back');
    expect(user.title()).toBe('Welcome to Ryokan');
    for (let count = 0; count < 7; count++) await next(user);
    expect(user.screen()).toBe(summary);
    await next(user);
    expect(user.screen()).toMatch(/Type "erase" +\[ +\]/);
  });

  test('goes back with Esc', async () => {
    const user = await advanceTo(await startScreens(), 'License');
    await user.press('\x1b');
    await expect.poll(user.title, { timeout: 20_000 }).toBe('Welcome to Ryokan');
  });

  test('shows a failure with the log, and asks for the disks again before a second attempt', async () => {
    const install = () => Promise.reject(new InstallError({ en: 'The disk is gone.', ja: '' }));
    const user = await startScreens({ system: { install } });
    await finish(user);
    expect(user.screen()).toMatch(/The disk is gone\.[\s\S]*\/var\/log\/ryokan-installer\.log/);
    await user.click('Back');
    expect(user.screen()).toContain('[ ] nvme1n1');
    await finish(user);
    await user.press(keys.enter);
    expect(await user.ending).toBe('shell');
  });

  test('points out that VT-x is missing', async () => {
    const user = await startScreens({
      inventory: { ...sampleInventory, cpu: { vendor: 'intel', virtualization: false } },
    });
    expect(user.screen()).toContain('Intel VT-x is not available');
  });
});

describe('the destination of alerts', () => {
  test('sends a test email, and passes the settings and the confirmation to the node', async () => {
    const mail = await mailReceiver();
    const user = await advanceTo(await startScreens({ system: { sendTestAlert } }), 'Alerts');
    await user.click('Next');
    expect(below(user, 'Mail server')).toContain('A value is required');
    await user.fill('Mail server', mail.values.server);
    await user.choose('Encryption', 'none');
    await user.fill('Port', String(mail.values.port));
    await user.fill('User name', 'node');
    await user.fill('Password', 'mail secret');
    await user.click('Next');
    await expect.poll(user.title, { timeout: 20_000 }).toBe('Test message');
    expect(mail.lines).toEqual(
      expect.arrayContaining(['RCPT TO:<ops@lab.internal>', 'Subject: Test notification']),
    );
    await user.choose('Has it arrived', 'yes');
    await finish(user);
    expect(user.installed[0]?.secrets.alerts).toMatchObject({
      answers: { password: 'mail secret' },
      isConfirmed: true,
    });
    expect(JSON.stringify([user.installed[0]?.plan, user.said])).not.toContain('mail secret');
  });

  test('shows why the test message was refused, and lets the user postpone', async () => {
    const chat = await httpReceiver();
    chat.reply.status = 404;
    const user = await advanceTo(await startScreens({ system: { sendTestAlert } }), 'Alerts');
    await user.choose('Destination', 'slack');
    await user.fill('URL', `${chat.url}/hook`);
    await user.click('Next');
    await expect.poll(user.screen, { timeout: 20_000 }).toMatch(/Sending failed.*404/s);
    await user.press('later', keys.enter, keys.enter);
    expect(user.title()).toBe('Summary');
    await finish(user);
    expect(user.installed[0]?.secrets.alerts).toBeUndefined();
  });
});

describe('the choice of disks', () => {
  test('selects no disk by itself, and does not offer the installation medium', async () => {
    const user = await advanceTo(await startScreens(), 'System disk');
    expect(user.screen()).not.toMatch(/\[x\]|\] sdb/);
    await user.click('Next');
    expect(below(user, 'Disk to erase')).toContain('! Select a disk');
  });

  test('does not propose the only disk if it has data', async () => {
    const inventory = { ...sampleInventory, disks: sampleInventory.disks.slice(2) };
    expect((await advanceTo(await startScreens({ inventory }), 'System disk')).screen()).toContain('[ ] sda');
  });

  test('erases nothing while Enter is held down', async () => {
    const user = await advanceTo(await startScreens(), 'Summary');
    await user.press(keys.enter.repeat(41));
    expect(below(user, 'Type "erase"')).toContain('Type the word erase');
    expect(user.installed).toEqual([]);
  });

  test('refuses ZFS for the system with the alternatives', async () => {
    const user = await advanceTo(await startScreens(), 'System disk');
    await user.choose('File system', 'zfs');
    await user.click('Next');
    expect(below(user, 'File system')).toContain('! The system cannot be on ZFS. Choose ext4 or btrfs');
  });

  test('shows problems of the plan before the later screens are answered', async () => {
    const user = await advanceTo(await startScreens(), 'System disk');
    for (const label of ['nvme0n1', 'Set the sizes']) await user.click(label);
    for (const size of ['400', 'lots']) {
      await user.fill('Swap', size);
      await user.click('Next');
      expect(below(user, 'Swap ')).toMatch(/^ +! /);
    }
  });

  test('scrolls through many disks, and shows a hostile label as text', async () => {
    const contents = [{ type: 'ext4', name: '\x1b[2Jx' }];
    const disks = Array.from({ length: 24 }, (_, index) =>
      sampleDisk(`nvme${index}n1`, 100, 'M', `S${index}`, { contents }),
    );
    const user = await advanceTo(
      await startScreens({ inventory: { ...sampleInventory, disks } }),
      'System disk',
    );
    expect(user.screen()).toContain('more below');
    await user.click('nvme23n1');
    expect(user.screen()).toContain('more above');
    expect(below(user, '[x] nvme23n1')).toContain('Contains: ext4 " [2Jx"');
  });

  test('says so if there is no disk', async () => {
    const user = await advanceTo(
      await startScreens({ inventory: { ...sampleInventory, disks: [] } }),
      'System disk',
    );
    expect(user.screen()).toContain('No usable disk was found');
  });
});

describe('fields', () => {
  test.each([
    ['Administrator', 'Password ', 'short'],
    ['Administrator', 'Confirm password', 'another one'],
    ['Administrator', 'Email address', 'root'],
    ['Network', 'Host name', 'pve1'],
    ['Network', 'IP address', '192.168.1.300/24'],
    ['Network', 'Gateway', 'router'],
    ['Network', 'DNS server', ''],
    ['Network', 'VLAN tag', '5000'],
  ])('%s: shows the error of %s below it until it is edited', async (title, label, text) => {
    const user = await advanceTo(await startScreens(), title);
    await answers[title]?.(user);
    await user.fill(label, text);
    await user.click('Next');
    expect(below(user, `> ${label}`), user.screen()).toMatch(/^ +! /);
    await user.press('x');
    expect(below(user, `> ${label}`)).not.toMatch(/^ +! /);
  });

  test('activates the keyboard layout before the password, and hides the password', async () => {
    const user = await advanceTo(await startScreens(), 'Administrator');
    expect(user.calls).toEqual(['keyboard jp']);
    await user.press('ecrt', keys.left, 'e', keys.home, 'xs', keys.left, keys.backspace);
    expect(user.screen()).toContain('[****** ');
    await user.click('Show the password');
    expect(user.screen()).toContain('[secret ');
  });

  test('warns if the keyboard layout cannot be activated', async () => {
    const user = await startScreens({ system: { setKeyboard: () => Promise.reject(new Error('no')) } });
    expect((await advanceTo(user, 'Administrator')).screen()).toContain(
      'Failed to activate the keyboard layout',
    );
  });

  test.each([
    ['', '192.168.1.20/24'],
    ['10.0.0.5/24', '10.0.0.5/24'],
  ])('after typing "%s", a late lease leaves the address %s', async (typed, expected) => {
    let grant = () => {};
    const requestLease = () =>
      new Promise<object>((resolve) => {
        grant = () => resolve({});
      });
    const user = await advanceTo(await startScreens({ system: { requestLease } }), 'Network');
    expect(user.screen()).toContain('Waiting for a DHCP server');
    await user.fill('Host name', 'mine.lab.internal');
    await user.fill('IP address', typed);
    grant();
    await user.press();
    expect(user.screen()).toContain(`[${expected} `);
    expect(user.screen()).toContain('[mine.lab.internal ');
  });

  test('proposes a lease that arrived after the wait for DHCP had ended', async () => {
    let network: typeof sampleInventory = { ...sampleInventory, dhcp: undefined };
    const user = await advanceTo(
      await startScreens({ system: { probeNetwork: async () => network } }),
      'Administrator',
    );
    network = sampleInventory;
    expect((await advanceTo(user, 'Network')).screen()).toContain('[192.168.1.20/24 ');
  });

  test('says so if there is no network interface', async () => {
    const inventory = { ...sampleInventory, interfaces: [], dhcp: undefined };
    const user = await advanceTo(await startScreens({ inventory }), 'Network');
    await user.click('Next');
    expect(user.screen()).toContain('! No wired interface was found');
  });
});

describe('a serial line', () => {
  test('gets only the changed line for a typed character, and everything for Ctrl+L', async () => {
    const user = await advanceTo(await startScreens(), 'Network');
    await user.press('x');
    expect(user.sent().length).toBeLessThan(200);
    await user.press(keys.redraw);
    expect(user.sent()).toContain('installer');
  });

  test('may send CR LF for Enter', async () => {
    const user = await startScreens();
    await user.press('\r\n');
    expect(user.title()).toBe('License');
  });
});
