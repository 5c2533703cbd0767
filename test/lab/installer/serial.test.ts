/** The screens on a serial console, in Japanese, up to the last confirmation. Each screen is saved as text. */
import { stat } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { hourMs, InstallerLab, rootPassword } from '../../support/installer/lab.ts';
import { SerialTerminal } from '../../support/installer/serial-terminal.ts';

const lab = new InstallerLab();
const [clear, down] = ['\x15', '\x1b[B'];

test('asks all questions in Japanese, and writes nothing before the confirmation', {
  timeout: hourMs,
}, async () => {
  const machine = await lab.addMachine({
    firmware: 'bios',
    disks: [{ serial: 'SYSTEM', sizeGiB: 32, bus: 'sata' }],
    networkCards: 2,
  });
  await machine.powerOn({ usb: lab.iso });
  await machine.chooseMenuEntry('s');
  const terminal = new SerialTerminal(machine);
  onTestFinished(() => terminal.close());
  let count = 0;
  const answer = async (keys: string, name: string, pattern: RegExp) => {
    terminal.type(keys);
    await lab.saveScreenText(
      await terminal.waitForScreen(pattern),
      `serial-${String(++count).padStart(2, '0')}-${name}`,
    );
  };

  await answer('', 'welcome', /Welcome to Ryokan.*Language/s);
  await answer(`\r${down}\r`, 'japanese', /Ryokan へようこそ.*利用できません/s);
  await answer('\r', 'license', /同意する/);
  await answer('\r', 'disk', /システムディスク.*SYSTEM.*インストールメディア/s);
  await answer('\t\t\t\t\t\r', 'location', /Asia\/Tokyo/);
  await answer('\t\t\t\r', 'administrator', /パスワード \(確認\)/);
  await answer(
    `${rootPassword}\t${rootPassword}\tadmin@example.org\t\t\r`,
    'network',
    /10\.86\.0\.1\d\d\/24/,
  );
  await answer('\x1b', 'back', /admin@example\.org/);
  await answer('\t\t\t\t\r', 'network', /ホスト名/);
  await answer(`${clear}node1.example.org\t\t\t\t5000\t\t\t\r`, 'network-error', /5000.*\n *! /);
  await answer(`${clear}20\t \t\t`, 'bond', /active-backup/);
  await answer(' \t \t\r', 'alerts', /送信先/);
  await answer('later\r\r', 'summary', /サマリー.*VLAN 20/s);
  await answer('\r', 'confirmation', /ディスクの消去の確認.*SYSTEM/s);
  expect((await stat(machine.diskFile('SYSTEM'))).blocks).toBe(0);
});
