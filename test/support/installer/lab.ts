/** The ISO, a private network and the machines of one installer test file. */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { stringify } from 'smol-toml';
import { afterAll, beforeAll, beforeEach, type TestContext } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { openPortRelay } from '../network/port-relay.ts';
import { createPrivateNetwork, type PrivateNetwork } from '../network/private-network.ts';
import { type ApiSession, logIn } from '../node/api-session.ts';
import { projectRoot } from '../node/node.ts';
import { cachedIso, savedDisksFolder } from './cached-images.ts';
import { type BootOptions, type MachineSpec, TestMachine } from './machine.ts';

export const rootPassword = 'a long password';
export const hourMs = 3_600_000;

const screensFolder = process.env.RYOKAN_TEST_SCREENS ?? join(projectRoot, 'test-output/screens');

type Section = Record<string, unknown>;

/** Returns an answer for node `number`, which is nodeNUMBER at 10.86.0.1NUMBER. `sections` replace or add sections. */
export function answerFor(number: number, sections: Record<string, Section>): string {
  return stringify({
    network: {
      source: 'from-answer',
      cidr: `${addressOf(number)}/24`,
      gateway: '10.86.0.1',
      dns: '10.86.0.1',
      filter: { ID_NET_DRIVER: 'virtio_net' },
      'interface-name-pinning': { enabled: true },
    },
    ...sections,
    global: {
      keyboard: 'jp',
      country: 'jp',
      timezone: 'Asia/Tokyo',
      fqdn: `node${number}.example.org`,
      mailto: 'admin@example.org',
      'root-password': rootPassword,
      ...sections.global,
    },
  });
}

export const addressOf = (number: number): string => `10.86.0.1${number}`;

export class InstallerLab {
  /** `RYOKAN_TEST_ISO` names an image to use instead of building one. */
  iso = process.env.RYOKAN_TEST_ISO ?? '';
  folder = '';
  /** Folder in the test cache for everything that is derived from this ISO. */
  savedDisks = '';
  #network: PrivateNetwork | undefined;
  #machines: TestMachine[] = [];
  #cleanups: Array<() => unknown> = [];

  /** Registers the hooks of the test file. */
  constructor() {
    beforeAll(() => this.#open(), hourMs);
    // The disks are discarded, so the consoles and logs are the only evidence of a failure.
    beforeEach(({ onTestFailed }) => onTestFailed(() => this.#printLogs(), 600_000));
    afterAll(async () => {
      await this.removeMachines();
      await this.#network?.remove();
      await rm(this.folder, { recursive: true, force: true });
    });
  }

  get network(): PrivateNetwork {
    if (!this.#network) throw new Error('the lab is not open');
    return this.#network;
  }

  async #open(): Promise<void> {
    this.folder = await mkdtemp('/var/tmp/ryokan-iso-');
    this.#network = await createPrivateNetwork([
      ...['--no-resolv', '--no-hosts', '--address=/pool.ntp.org/10.86.0.1'],
      '--dhcp-option=250,http://10.86.0.1/answer',
    ]);
    this.iso ||= await cachedIso();
    this.savedDisks = await savedDisksFolder(this.iso);
  }

  async addMachine(spec: MachineSpec): Promise<TestMachine> {
    const machine = await TestMachine.create(this.network, spec, this.#machines.length + 1);
    this.#machines.push(machine);
    return machine;
  }

  /**
   * Runs a step that leaves the machines powered off. Their disks are cached afterwards, and later runs with the same
   * ISO and test code restore them and skip the test.
   */
  async checkpoint(
    context: TestContext,
    name: string,
    machines: readonly TestMachine[],
    step: () => Promise<void>,
  ) {
    const folder = join(this.savedDisks, name);
    const files = machines.flatMap((machine, index) =>
      [
        join(machine.directory, 'vars.fd'),
        ...machine.spec.disks.map(({ serial }) => machine.diskFile(serial)),
      ].map((file) => ({ file, saved: `${index}-${basename(file)}` })),
    );
    if (existsSync(folder)) {
      for (const { file, saved } of files) await run('cp', [join(folder, saved), file]);
      context.skip(`restored from ${folder}`);
    }
    await step();
    // A soft assertion does not throw, and a later run must not skip a test that has failed.
    if (context.task.result?.errors?.length) return;
    await mkdir(`${folder}.partial`, { recursive: true });
    for (const { file, saved } of files) await run('cp', [file, join(`${folder}.partial`, saved)]);
    await rename(`${folder}.partial`, folder);
  }

  async removeMachines(): Promise<void> {
    for (const cleanup of this.#cleanups.splice(0)) await cleanup();
    for (const machine of this.#machines.splice(0)) await machine.remove();
  }

  /** Runs `ryokan installer prepare-iso` and returns the image, which is removed with the machine. */
  async prepareIso(machine: TestMachine, options: readonly string[], input = ''): Promise<string> {
    const output = join(machine.directory, 'prepared.iso');
    await run(
      join(projectRoot, 'dist/ryokan'),
      ['installer', 'prepare-iso', this.iso, ...options, '--output', output],
      { input },
    );
    return output;
  }

  async isoWithAnswer(
    machine: TestMachine,
    answer: string,
    options: readonly string[] = [],
  ): Promise<string> {
    const file = join(machine.directory, 'answer.toml');
    await writeFile(file, answer);
    return this.prepareIso(machine, ['--fetch-from', 'iso', '--answer-file', file, ...options]);
  }

  /** Logs in as root@pam from outside the machine. */
  async logIn(address: string): Promise<{ root: ApiSession; port: number }> {
    const relay = await openPortRelay(this.network.namespace, 8006, address);
    this.#cleanups.push(() => relay.close());
    const root = await logIn(`https://127.0.0.1:${relay.port}`, 'root@pam', rootPassword);
    this.#cleanups.push(() => root.close());
    return { root, port: relay.port };
  }

  async saveScreen(machine: TestMachine, name: string): Promise<void> {
    await mkdir(screensFolder, { recursive: true });
    await machine.qemu.screendump(join(screensFolder, `${name}.png`));
  }

  async saveScreenText(text: string, name: string): Promise<void> {
    await mkdir(screensFolder, { recursive: true });
    await writeFile(join(screensFolder, `${name}.txt`), `${text}\n`);
  }

  async #printLogs(): Promise<void> {
    const logs = 'tail -n 60 /var/log/ryokan-installer.log || true; journalctl -b -n 60';
    for (const machine of this.#machines.filter(({ wasPoweredOn }) => wasPoweredOn)) {
      console.error((await machine.qemu.serialLog()).slice(-4000));
      if (machine.qemu.running) console.error(await machine.run(logs, 60).catch(String));
    }
  }
}

/** Boots a prepared ISO on the serial console. Returns the console's text when the installer reboots or gives up. */
export async function runUnattended(machine: TestMachine, medium: BootOptions): Promise<string> {
  await machine.powerOn(medium);
  await machine.chooseMenuEntry('u');
  await machine.qemu.waitForSerial(/Rebooting\.|Powering off\.|This is a root shell/, 3 * 3600);
  return machine.qemu.serialLog();
}

export async function installUnattended(machine: TestMachine, medium: BootOptions): Promise<void> {
  const text = await runUnattended(machine, medium);
  if (!text.includes('Ryokan is installed.'))
    throw new Error(`the installation failed:\n${text.slice(-2000)}`);
  await machine.qemu.waitForExit(300);
}

/** Boots from the disks and waits until the first setup and the node have started. Throws if a unit has failed. */
export async function bootNode(machine: TestMachine, options: BootOptions = {}): Promise<void> {
  await machine.powerOn(options);
  await machine.waitForShell();
  await waitForUnits(machine);
}

export async function waitForUnits(machine: TestMachine): Promise<void> {
  const waitForBoot = `systemctl is-system-running --wait >/dev/null ||
    systemctl --failed --plain --no-legend | while read -r unit rest; do
      echo "$unit $rest"; journalctl --boot --lines 20 --unit "$unit"
    done`;
  const failed = await machine.run(waitForBoot, 3600);
  if (failed !== '') throw new Error(`units have failed:\n${failed}`);
}
