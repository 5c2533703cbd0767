/** An emulated machine with empty disks, on which tests run the installer ISO and then the installed node. */
import { copyFile, mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { writeEmulator } from '../lab/kvm/assets.ts';
import type { PrivateNetwork } from '../network/private-network.ts';
import { sleep, waitFor } from '../node/wait.ts';
import { type RawQemu, startRawQemu } from '../vm/raw-qemu.ts';
import { waitForSerialOutput } from '../vm/serial-shell.ts';
import { serveVlanPort, vlanPortArguments } from './vlan-port.ts';

export interface DiskSpec {
  /** The serial number, which also names the image file. */
  readonly serial: string;
  readonly sizeGiB: number;
  readonly bus: 'virtio' | 'sata' | 'nvme';
  readonly sectorBytes?: 4096;
}

export interface MachineSpec {
  readonly firmware: 'bios' | 'uefi' | 'secure-boot';
  readonly disks: readonly DiskSpec[];
  /** The default is one card. */
  readonly networkCards?: number;
  /** The cards reach the network only with this tag. */
  readonly vlan?: number;
}

export interface BootOptions {
  /** An ISO to boot from. */
  readonly cd?: string;
  readonly usb?: string;
  /** Serial number of a disk to leave out. */
  readonly without?: string;
  /** Boots only Debian, which takes half the time, and postpones the first setup. */
  readonly skipsNode?: boolean;
  /** A shell script that runs in the live system before the installer starts. */
  readonly beforeInstaller?: string;
  /** Error of the hardware clock. */
  readonly hoursAhead?: number;
  /**
   * A Debian 13 root folder whose QEMU emulates the machine with AMD-V, as in lab/kvm/machine.ts. The machine's clock
   * then falls behind while its CPU is busy.
   */
  readonly kvmEmulatorRoot?: string;
}

/**
 * systemd reads units from SMBIOS strings. This one gives tests a root shell on the second serial port, in the live
 * system and in the installed one, without a change to the image.
 */
const testShellUnits = {
  'systemd.extra-unit.test-shell.service':
    '[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=/bin/sh -c "echo shell-ready; exec sh"\n' +
    'Environment=PS1= PS2= PAGER=cat TERM=dumb HOME=/root\n' +
    'Restart=always\nStandardInput=tty\nTTYPath=/dev/ttyS1\nSendSIGHUP=yes\n',
  'systemd.unit-dropin.sysinit.target': '[Unit]\nWants=test-shell.service\n',
};

/**
 * On an emulated CPU, storages miss their timeouts, and the periodic health checks leave little time for the test.
 * Context switches and random addresses make QEMU look up or translate the same code again.
 */
const emulationSettings = {
  'systemd.unit-dropin.ryokan.service':
    '[Service]\nEnvironment=RYOKAN_STORAGE_PATIENCE=40 RYOKAN_HEALTH_ROUNDS=0\n',
  // LVM has a fixed timeout for dmeventd, which starts while udev takes most of the CPU.
  'systemd.unit-dropin.lvm2-monitor.service':
    '[Unit]\nStartLimitIntervalSec=infinity\nStartLimitBurst=3\n[Service]\nRestart=on-failure\n',
  'sysctl.extra': 'kernel.randomize_va_space = 0\n',
  'tmpfiles.extra': 'w- /sys/kernel/debug/sched/base_slice_ns - - - - 30000000\n',
};

const skippedNodeUnits = Object.fromEntries(
  ['', '-guests', '-banner', '-first-clock', '-first-boot', '-first-boot-script'].map((suffix) => [
    `systemd.unit-dropin.ryokan${suffix}.service`,
    '[Unit]\nConditionPathExists=/nonexistent\n',
  ]),
);

function unitsFor({ skipsNode, beforeInstaller }: BootOptions): Record<string, string> {
  const encoded = Buffer.from(beforeInstaller ?? '').toString('base64');
  const dropIn = `[Service]\nExecStartPre=/bin/sh -c "echo ${encoded} | base64 -d | sh -e"\n`;
  return {
    ...testShellUnits,
    ...emulationSettings,
    ...(skipsNode ? skippedNodeUnits : {}),
    ...(beforeInstaller ? { 'systemd.unit-dropin.ryokan-installer.service': dropIn } : {}),
  };
}

/** QEMU's names of the keys on a US keyboard that are not letters or digits. */
const keyNames: Readonly<Record<string, string>> = {
  ' ': 'spc',
  '.': 'dot',
  '-': 'minus',
  '/': 'slash',
  '\t': 'tab',
  '\n': 'ret',
};

export class TestMachine {
  #qemu: RawQemu | undefined;
  #commandCount = 0;

  private constructor(
    readonly directory: string,
    readonly spec: MachineSpec,
    private readonly network: PrivateNetwork,
    private readonly number: number,
  ) {}

  /** `number` determines the MAC addresses. */
  static async create(network: PrivateNetwork, spec: MachineSpec, number: number): Promise<TestMachine> {
    // /tmp may be in memory.
    const machine = new TestMachine(await mkdtemp('/var/tmp/ryokan-installer-'), spec, network, number);
    for (const { serial, sizeGiB } of spec.disks) {
      await writeFile(machine.diskFile(serial), '');
      await truncate(machine.diskFile(serial), sizeGiB * 1024 ** 3);
    }
    for (const card of machine.#cards()) await network.addTap(card.tap);
    await machine.resetFirmware();
    return machine;
  }

  get qemu(): RawQemu {
    if (!this.#qemu) throw new Error('the machine has not been powered on');
    return this.#qemu;
  }

  get wasPoweredOn(): boolean {
    return this.#qemu !== undefined;
  }

  get macAddresses(): string[] {
    return this.#cards().map(({ mac }) => mac);
  }

  diskFile(serial: string): string {
    return join(this.directory, `${serial}.img`);
  }

  /** Discards the UEFI boot entries. */
  async resetFirmware(): Promise<void> {
    const name = this.spec.firmware === 'secure-boot' ? 'OVMF_VARS_4M.ms.fd' : 'OVMF_VARS_4M.fd';
    await copyFile(join('/usr/share/OVMF', name), join(this.directory, 'vars.fd'));
  }

  /** QEMU exits when the machine reboots. */
  async powerOn(options: BootOptions = {}): Promise<void> {
    await this.#qemu?.kill();
    const shell = join(this.directory, 'shell');
    const disks = this.spec.disks.filter(({ serial }) => serial !== options.without);
    const { vlan } = this.spec;
    const clock = new Date(Date.now() + (options.hoursAhead ?? 0) * 3_600_000).toISOString().slice(0, 19);
    if (vlan) for (const { tap } of this.#cards()) void serveVlanPort(join(this.directory, tap), vlan);
    const { kvmEmulatorRoot } = options;
    const emulator = kvmEmulatorRoot ? await this.#prepareKvmEmulator(kvmEmulatorRoot) : [];
    const cpu = `max,${kvmEmulatorRoot ? '-fsrm' : '-cx16,-svm'},-la57,-erms,-smap,-mpx,-pku`;
    this.#qemu = await startRawQemu({
      directory: this.directory,
      prefix: [...this.network.namespace.prefix, ...emulator],
      countsInstructions: kvmEmulatorRoot !== undefined,
      memory: 3072,
      serialInput: true,
      args: [
        // See lab/debian-machine.ts. Without SVM, the installer must point out the missing virtualization.
        // With ERMS, the kernel copies and clears memory one emulated byte at a time. The protections cost time too.
        ...['-cpu', cpu, '-smp', '1', '-device', 'virtio-rng-pci'],
        ...['-chardev', `socket,id=shell,path=${shell},server=on,wait=off,logfile=${shell}.log`],
        ...['-serial', 'chardev:shell'],
        ...Object.entries(unitsFor(options)).flatMap(([name, text]) => [
          '-smbios',
          `type=11,value=io.systemd.credential.binary:${name}=${Buffer.from(text).toString('base64')}`,
        ]),
        ...['-rtc', `base=${clock}`],
        ...this.#firmwareArguments(),
        ...mediumArguments(options),
        ...disks.flatMap((disk, index) => diskArguments(disk, index, this.diskFile(disk.serial))),
        ...this.#cards().flatMap(({ tap, mac }) => [
          ...(vlan
            ? vlanPortArguments(tap, join(this.directory, tap))
            : ['-netdev', `tap,id=${tap},ifname=${tap},script=no,downscript=no`]),
          ...['-device', `virtio-net-pci,id=card-${tap},netdev=${tap},mac=${mac},romfile=`],
        ]),
      ],
    });
  }

  /** Plugs or unplugs the cable of a card. */
  async setLink(card: number, up: boolean): Promise<void> {
    await this.qemu.command('set_link', { name: `card-${this.#cards()[card]?.tap}`, up });
  }

  /** CPU time of QEMU so far. Unlike the elapsed time, it hardly depends on the load of this machine. */
  async cpuSeconds(): Promise<number> {
    const [cpu] = (await this.qemu.command('query-cpus-fast')) as { 'thread-id': number }[];
    // Under the ID of any thread, this file has the totals of the process, in hundredths of a second.
    const fields = (await readFile(`/proc/${cpu?.['thread-id']}/stat`, 'utf8')).split(') ')[1]?.split(' ');
    return (Number(fields?.[11]) + Number(fields?.[12])) / 100;
  }

  async waitForMenu(): Promise<void> {
    await this.qemu.waitForSerial(/Rescue shell \(serial console\)/, 300);
  }

  /** Presses the hotkey of an entry in the menu of the ISO, on the serial port. */
  async chooseMenuEntry(hotkey: string): Promise<void> {
    await this.waitForMenu();
    await this.sendToSerial(hotkey, /Loading the installer/);
  }

  /** Types on the serial console, and waits until the output that follows matches `until`. */
  async sendToSerial(text: string, until: RegExp): Promise<void> {
    await waitForSerialOutput(join(this.directory, 'serial'), until, { send: text, timeout: 900 });
  }

  /** Sends nothing, because the UEFI firmware and GRUB would take it for key presses. */
  async waitForShell(): Promise<void> {
    const isReady = async () => {
      this.qemu.assertRunning();
      return (await readFile(join(this.directory, 'shell.log'), 'latin1')).includes('shell-ready');
    };
    await waitFor(isReady, { timeout: 900, every: 1000, what: `the shell of ${basename(this.directory)}` });
  }

  /** Runs a shell script as root and returns its output. Rejects if the script fails. `timeout` is in seconds. */
  async run(script: string, timeout = 300): Promise<string> {
    const number = ++this.#commandCount;
    const encoded = Buffer.from(script).toString('base64');
    // The quotes keep the terminal's echo from matching the pattern.
    const send =
      `sh -ec "$(echo ${encoded} | base64 -d)" </dev/null >/run/test-output 2>&1; code=$?; ` +
      `echo beg""in-${number}; cat /run/test-output; echo do""ne-${number}-$code\n`;
    const pattern = new RegExp(`begin-${number}\\r\\n([^]*?)done-${number}-(\\d+)\\r\\n`);
    const [, raw = '', code] = await waitForSerialOutput(join(this.directory, 'shell'), pattern, {
      send,
      timeout,
    }).catch(async (error: unknown) => {
      // The socket closes just before the exit of QEMU is reported.
      await sleep(1000);
      this.qemu.assertRunning();
      throw error;
    });
    const output = Buffer.from(raw, 'latin1').toString().replaceAll('\r', '').trim();
    if (code !== '0') throw new Error(`${script} exited with ${code}:\n${output}`);
    return output;
  }

  /** Waits until the text on the screen matches, and returns it. */
  async waitForScreen(pattern: RegExp, timeout = 600): Promise<string> {
    let text = '';
    const matches = async () => {
      text = await this.run(
        'fold -w "$(stty -F /dev/tty1 size | cut -d " " -f 2)" /dev/vcs1 | tr -c "[:print:]\\n" " " | sed "s/ *$//"',
      );
      return pattern.test(text) && text;
    };
    return waitFor(matches, { timeout, every: 2000, what: () => `${pattern} on the screen:\n${text}` });
  }

  /** Presses keys, which have QEMU's names, such as `ret` and `shift-tab`. */
  async press(...keys: string[]): Promise<void> {
    for (const key of keys) {
      const combination = key.split('-').map((data) => ({ type: 'qcode', data }));
      await this.qemu.command('send-key', { keys: combination, 'hold-time': 10 });
      await sleep(150);
    }
  }

  /** Types text without capital letters. */
  type(text: string): Promise<void> {
    return this.press(...[...text].map((character) => keyNames[character] ?? character));
  }

  async shutDown(): Promise<void> {
    await this.run('systemd-run --quiet --on-active=2 systemctl poweroff');
    await this.qemu.waitForExit(600);
  }

  async powerOff(): Promise<void> {
    await this.#qemu?.kill();
  }

  async remove(): Promise<void> {
    await this.powerOff();
    await rm(this.directory, { recursive: true, force: true });
  }

  /** Returns a command prefix under which QEMU, its libraries and its firmware are those of `root`. */
  async #prepareKvmEmulator(root: string): Promise<string[]> {
    const program = join(this.directory, 'qemu');
    await writeEmulator(program, root);
    const script =
      'mount --bind -o ro "$1/usr" /usr; mount --bind "$2" /usr/bin/qemu-system-x86_64; shift 2; exec "$@"';
    return ['unshare', '--mount', 'sh', '-ec', script, 'sh', root, program];
  }

  #cards(): { tap: string; mac: string }[] {
    const hex = this.number.toString(16).padStart(2, '0');
    return Array.from({ length: this.spec.networkCards ?? 1 }, (_, index) => ({
      tap: `tap${hex}${index}`,
      mac: `52:54:00:00:${hex}:0${index}`,
    }));
  }

  #firmwareArguments(): string[] {
    const { firmware } = this.spec;
    if (firmware === 'bios') return ['-machine', 'q35'];
    const isSecure = firmware === 'secure-boot';
    const code = isSecure ? 'OVMF_CODE_4M.secboot.fd' : 'OVMF_CODE_4M.fd';
    return [
      ...['-machine', isSecure ? 'q35,smm=on' : 'q35'],
      ...(isSecure ? ['-global', 'driver=cfi.pflash01,property=secure,value=on'] : []),
      ...['-drive', `if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/${code}`],
      ...['-drive', `if=pflash,format=raw,file=${join(this.directory, 'vars.fd')}`],
    ];
  }
}

function mediumArguments({ cd, usb }: BootOptions): string[] {
  if (cd !== undefined)
    return [
      ...['-drive', `if=none,id=medium,format=raw,media=cdrom,file=${cd}`],
      ...['-device', 'ide-cd,drive=medium,bus=ide.5,bootindex=0'],
    ];
  if (usb === undefined) return [];
  // The stick is writable, as a real one is.
  return [
    ...['-drive', `if=none,id=medium,format=raw,snapshot=on,file=${usb}`, '-device', 'qemu-xhci'],
    ...['-device', 'usb-storage,drive=medium,serial=STICK,bootindex=0'],
  ];
}

function diskArguments({ serial, bus, sectorBytes }: DiskSpec, index: number, file: string): string[] {
  const device = { virtio: 'virtio-blk-pci', sata: `ide-hd,bus=ide.${index}`, nvme: 'nvme' }[bus];
  const sectors = sectorBytes ? `,logical_block_size=${sectorBytes},physical_block_size=${sectorBytes}` : '';
  return [
    ...[
      '-drive',
      `if=none,id=${serial},format=raw,cache=unsafe,discard=unmap,detect-zeroes=unmap,file=${file}`,
    ],
    ...['-device', `${device},drive=${serial},serial=${serial},bootindex=${index + 1}${sectors}`],
  ];
}
