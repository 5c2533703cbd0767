/** An installation with the screens, from a USB stick with Secure Boot. Each screen is saved as a picture. */
import { expect, test } from 'vitest';
import { bootNode, hourMs, InstallerLab, rootPassword } from '../../support/installer/lab.ts';
import type { TestMachine } from '../../support/installer/machine.ts';
import type { ApiSession } from '../../support/node/api-session.ts';

const lab = new InstallerLab();
let machine: TestMachine;
let address: string;
let root: ApiSession;
let screenCount = 0;

async function expectScreen(name: string, pattern: RegExp, timeout?: number): Promise<string> {
  const text = await machine.waitForScreen(pattern, timeout);
  await lab.saveScreen(machine, `${String(++screenCount).padStart(2, '0')}-${name}`);
  return text;
}

test('shows the hardware and the license', { timeout: hourMs }, async () => {
  machine = await lab.addMachine({
    firmware: 'secure-boot',
    disks: [
      { serial: 'SYSTEM', sizeGiB: 32, bus: 'nvme' },
      { serial: 'SCRATCH', sizeGiB: 8, bus: 'nvme' },
    ],
  });
  await machine.powerOn({ usb: lab.iso });
  await machine.waitForMenu();
  // GRUB updates the screen after the serial port, and has done so when it reacts to a key.
  await machine.sendToSerial('\x0e', /\*Install Ryokan \(serial/);
  await machine.sendToSerial('\x10', /\*Install Ryokan {2}/);
  await lab.saveScreen(machine, '00-menu');
  await machine.press('ret');
  await machine.waitForShell();
  const welcome = await expectScreen('welcome', /Welcome to Ryokan/);
  expect(welcome).toMatch(/UEFI, Secure Boot.*AMD-V is not available/s);
  await machine.press('ret');
  await expectScreen('license', /Apache License/);
  await machine.press('ret');
});

test('asks for disk, location, administrator and network', { timeout: hourMs }, async () => {
  const disks = await expectScreen('disk', /System disk/);
  expect(disks).toMatch(/Not offered: sda \(installation medium\)/);
  const isSecond = disks.indexOf('SYSTEM') > disks.indexOf('SCRATCH');
  await machine.press('tab', 'tab', ...(isSecond ? ['tab'] : []), 'spc');
  await expectScreen('disk-chosen', /\[[xX*]\].*SYSTEM/);
  await machine.press(...(isSecond ? [] : ['tab']), 'tab', 'tab', 'tab', 'ret');

  await expectScreen('location', /Location and keyboard/);
  await machine.type('jap');
  await expectScreen('country-list', /Country: jap/);
  await machine.press('ret');
  await expectScreen('location-chosen', /Asia\/Tokyo/);
  await machine.press('tab', 'tab', 'ret');

  await expectScreen('administrator', /Administrator/);
  await machine.type(`${rootPassword}\ttypo\tadmin`);
  // The Japanese layout has @ where the US layout has [.
  await machine.press('bracket_left');
  await machine.type('example.org\t\t\n');
  await expectScreen('administrator-error', /The passwords do not match/);
  await machine.press('ctrl-u');
  await machine.type(`${rootPassword}\t\t\t\n`);

  const network = await expectScreen('network', /10\.86\.0\.1\d\d\/24/);
  address = String(/10\.86\.0\.1\d\d/.exec(network));
  await machine.press('esc');
  await machine.waitForScreen(/admin@example\.org/);
  await machine.type('\t\t\t\t\n');
  await machine.waitForScreen(/Host name \(FQDN\)/);
  await machine.press('ctrl-u');
  await machine.type('node1.example.org\t\t\t');
  await machine.press('ctrl-u');
  await machine.type('10.86.0.1\t\t\t\n');

  await expectScreen('alerts', /Destination/);
  await machine.type('later\n\n');

  await expectScreen('summary', /Summary.*local, local-lvm/s);
  await machine.press('ret');
  await machine.type('erase');
  expect(await expectScreen('confirmation', /will be lost.*erase/s)).not.toContain('SCRATCH');
});

/** Returns the line, or an earlier error. Polling the screen instead would slow the installation down. */
const waitForLogLine = (text: string): Promise<string> =>
  machine.run(
    `bash -c "grep -m 1 -E '${text}|^[0-9:]+ error: ' <(tail -n +1 -f /var/log/ryokan-installer.log)"`,
    3000,
  );

test('shows the progress and the address', { timeout: hourMs }, async () => {
  await machine.type('\t\n');
  await waitForLogLine('== Copying the system');
  await expectScreen('progress', /Copying the system/);
  await waitForLogLine('== The installation is complete');
  await expectScreen('done', /Ryokan is installed/, 60);
});

test('boots the node with Secure Boot, and root logs in', { timeout: hourMs }, async () => {
  await machine.press('ret');
  await machine.qemu.waitForExit(300);
  await bootNode(machine);
  await expectScreen('node', /https:.*node1 login:/s);
  expect(await machine.run('mokutil --sb-state')).toBe('SecureBoot enabled');
  ({ root } = await lab.logIn(address));
  expect(await root.get('/access/users/root@pam')).toMatchObject({ email: 'admin@example.org' });
});

test('prepares the login page for root, who is the only user', async () => {
  expect(await root.get('/access/users')).toMatchObject([{ userid: 'root@pam' }]);
  const realms = await root.get<{ realm: string; default?: number }[]>('/access/domains');
  expect(realms.filter((realm) => realm.default)).toMatchObject([{ realm: 'pam' }]);
});

test('says on the console and in the health report that alerts reach no one yet', async () => {
  await machine.waitForScreen(/Alerts reach no one/, 60);
  const { findings } = await root.call<{ findings: { id: string }[] }>('POST', '/cluster/health/refresh');
  expect(findings.map(({ id }) => id)).toContain('node1:notification-target-mail-to-root');
  expect(findings.map(({ id }) => id)).not.toContain('initial-password');
});
