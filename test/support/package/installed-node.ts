/** Operates a node that is installed in a Debian 13 system, through its commands. */
import type { Debian13 } from '../debian13/system.ts';
import { waitFor } from '../node/wait.ts';

export const installPackages = 'apt-get install -y /packages/repository/ryokan*.deb';

export async function pvesh<T>(system: Debian13, ...args: string[]): Promise<T> {
  return JSON.parse((await system.run(['pvesh', ...args, '--output-format', 'json'])).stdout);
}

/** Returns the state of a guest, such as `qemu/100`. */
export const guestStatus = (system: Debian13, guest: string) =>
  pvesh<{ status: string; pid?: number }>(system, 'get', `/nodes/debian13/${guest}/status/current`);

const serialLog = '/var/log/serial.log';

/** Returns the value of the VM option `args` that appends the serial port to a file, which survives a reboot. */
export async function serialLogArguments(system: Debian13): Promise<string> {
  await system.run(['install', '--mode=666', '/dev/null', serialLog]);
  return `-chardev file,id=log,path=${serialLog},append=on -serial chardev:log`;
}

/** Returns how often the tiny guest has booted, and how often it has shut down cleanly. */
export async function tinyGuestHistory(system: Debian13): Promise<{ boots: number; shutdowns: number }> {
  const { stdout } = await system.run(['cat', serialLog]);
  const count = (text: string) => stdout.split(text).length - 1;
  return { boots: count('ready boot='), shutdowns: count('power button, powering off') };
}

export async function waitForBoots(system: Debian13, boots: number): Promise<void> {
  await waitFor(async () => (await tinyGuestHistory(system)).boots >= boots, {
    timeout: 180,
    every: 1000,
    what: `boot ${boots} of the VM`,
  });
}

/** Prints the log of the services, for a test that has failed. */
export async function printJournal(system: Debian13): Promise<void> {
  const journal = ['journalctl', '--no-pager', '--lines=30', '--unit=ryokan', '--unit=ryokan-guests'];
  process.stderr.write(`${(await system.run(journal)).stdout}\n`);
}
