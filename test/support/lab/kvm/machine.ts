/**
 * An emulated Debian 13 server with AMD-V, an IOMMU, an SR-IOV network adapter and 4Kn disks. The emulator is Debian 13's
 * QEMU, because Debian 12's lacks the adapter. Its network, 192.0.2.0/24, exists only in the emulator's namespace.
 *
 * If `RYOKAN_KEEP_MACHINE` names a folder, the machine is paused there after the tests, and the next run resumes it.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { cp, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../../packages/server/src/host/process/exec.ts';
import { debian13Layers } from '../../debian13/layers.ts';
import { writeBusyboxTemplate } from '../../images/busybox-template.ts';
import { waitFor } from '../../node/wait.ts';
import { buildPackages } from '../../package/debian-packages.ts';
import { qmp } from '../../vm/qmp.ts';
import { keptFolder, machineFolder } from '../machine-folder.ts';
import {
  machineImage,
  sourceFolder,
  writeDebian13Template,
  writeEmulator,
  writeGuestImage,
} from './assets.ts';

/** Address of the test host in the machine's network. */
export const outsideAddress = '192.0.2.1';
const machineNumber = 2;
const commandTimeoutMs = 7_200_000;
const readBootId = 'cat /proc/sys/kernel/random/boot_id';

const disks = ['directory', 'lvmthin', 'zfs'] as const;
/** Returns a shell word for the device of an empty NVMe disk with 4096-byte sectors. */
export const diskDevice = (name: (typeof disks)[number]): string =>
  `$(realpath /dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_${name})`;

/** Returns the MAC address that gives a guest the address 192.0.2.`vmid`. */
export const macOf = (vmid: number): string => `02:00:00:00:00:${vmid.toString(16)}`;

const drive = (name: string) => [
  '-drive',
  `if=none,id=${name},file=/mnt/${name}.qcow2,cache=unsafe,discard=unmap`,
];
const tap = (name: string) => ['-netdev', `tap,id=${name},ifname=${name},script=no,downscript=no`];
/** A root port gives its device an IOMMU group of its own. */
const onRootPort = (port: number, device: string) => [
  ...['-device', `pcie-root-port,id=port${port},chassis=${port},addr=${port}`],
  ...['-device', `${device},bus=port${port}`],
];

const emulatorArguments = [
  ...['-nodefaults', '-display', 'none', '-machine', 'q35', '-accel', 'tcg,tb-size=1024', '-m', '6144'],
  // The machine's clock counts instructions, 2 ns each, and follows real time only while the CPU is idle. Otherwise, timers
  // and periodic work would take most of the emulated CPU, and timeouts would depend on the load of the test host.
  ...['-icount', 'shift=1'],
  // The omitted features are slow to emulate, and so is a second CPU.
  ...['-smp', '1', '-cpu', 'max,-la57,-erms,-fsrm,-smap,-mpx,-pku'],
  ...['-device', 'intel-iommu,intremap=on,caching-mode=on'],
  ...[
    '-qmp',
    'unix:/mnt/qmp,server=on,wait=off',
    '-serial',
    'file:/mnt/serial.log',
    '-D',
    '/mnt/emulator.log',
  ],
  ...['-kernel', '/media/kernel', '-initrd', '/media/initrd', '-append'],
  'console=ttyS0 loglevel=4 mitigations=off init_on_alloc=0 norandmaps systemd.default_device_timeout_sec=1200',
  ...[...tap('igb'), ...onRootPort(1, 'igb,netdev=igb')],
  ...disks.flatMap((name, index) => [
    ...drive(name),
    ...onRootPort(
      index + 2,
      `nvme,drive=${name},serial=${name},logical_block_size=4096,physical_block_size=4096`,
    ),
  ]),
  ...[...tap('virtio'), '-device', 'virtio-net-pci,netdev=virtio,addr=0xa'],
  ...[...drive('root'), '-device', 'virtio-blk-pci,drive=root'],
  ...['-device', 'virtio-rng-pci', '-device', 'qemu-xhci'],
  ...['-virtfs', 'local,path=/mnt/shared,mount_tag=shared,security_model=none,readonly=on'],
];

export class KvmMachine {
  private constructor(private readonly folder: string) {}

  /** Boots or resumes the machine. Its folder /shared has `cloud.img`, `busybox.tar.gz` and `debian-13.tar.zst`. */
  static async start(): Promise<KvmMachine> {
    const machine = new KvmMachine(machineFolder('kvm'));
    try {
      if (machine.isOn) await machine.monitor('cont');
      else await machine.powerOn();
      await machine.waitForShell(machineNumber);
      await machine.run('systemctl is-system-running --wait || systemctl --failed');
    } catch (error) {
      await machine.release();
      throw error;
    }
    return machine;
  }

  /** The folder that the machine sees at /shared. */
  get shared(): string {
    return join(this.folder, 'shared');
  }

  /** Command prefix that runs a program of the test host in the machine's network. */
  get networkPrefix(): [string, ...string[]] {
    return ['nsenter', `--target=${this.pid}`, '--net'];
  }

  /** Installs the packages of the working tree. */
  async installPackages(): Promise<string> {
    const built = await buildPackages();
    const target = join(this.shared, 'packages');
    await rm(target, { recursive: true, force: true });
    await cp(join(built, 'repository'), target, { recursive: true });
    await rm(built, { recursive: true });
    // apt would spend minutes on its package lists, and the dependencies are already installed.
    return this.run('dpkg --install /shared/packages/ryokan*.deb');
  }

  /** Runs a shell script that stops at the first error. Returns its output, and appends it to `commands.log`. */
  run(script: string): Promise<string> {
    return this.runAt(machineNumber, script);
  }

  /** Waits until a VM that boots `cloud.img` answers over the network, and runs a shell script in it. */
  async runInVm(vmid: number, script: string): Promise<string> {
    await this.waitForShell(vmid);
    return this.runAt(vmid, script);
  }

  async reboot(): Promise<void> {
    const former = await this.run(
      `${readBootId}; systemd-run --quiet --on-active=3 --timer-property=AccuracySec=1 systemctl reboot`,
    );
    await this.waitForShell(machineNumber, former);
  }

  /** Pauses a kept machine, and deletes any other. */
  async release(): Promise<void> {
    if (keptFolder) {
      if (this.isOn) await this.monitor('stop');
      return;
    }
    if (this.isOn) process.kill(this.pid, 'SIGKILL');
    await rm(this.folder, { recursive: true, force: true });
  }

  private get isOn(): boolean {
    return existsSync(join(this.folder, 'pid')) && existsSync(`/proc/${this.pid}/root/mnt/qmp`);
  }

  private get pid(): number {
    return Number(readFileSync(join(this.folder, 'pid'), 'utf8'));
  }

  private assertOn(): void {
    if (!this.isOn)
      throw new Error(`the emulator has died: ${readFileSync(join(this.folder, 'emulator.log'), 'utf8')}`);
  }

  /** Sends a QMP command to the emulator. */
  monitor(command: string, args?: Record<string, unknown>): Promise<unknown> {
    return qmp(join(this.folder, 'qmp'), command, args);
  }

  private async powerOn(): Promise<void> {
    const image = await machineImage();
    if (!existsSync(join(this.folder, 'root.qcow2'))) await this.createFiles(image);
    await writeEmulator(join(this.folder, 'qemu'));
    const layers = (await debian13Layers('node')).join(':');
    const script = join(sourceFolder, 'emulator.sh');
    await run('unshare', [
      '--mount',
      '--net',
      'sh',
      script,
      this.folder,
      image,
      layers,
      ...emulatorArguments,
    ]);
  }

  private async createFiles(image: string): Promise<void> {
    await mkdir(this.shared, { recursive: true });
    await writeGuestImage(join(this.shared, 'cloud.img'), image);
    await writeDebian13Template(join(this.shared, 'debian-13.tar.zst'));
    // The polling loop of the template's init would take much of the emulated CPU.
    await writeBusyboxTemplate(join(this.shared, 'busybox.tar.gz'), 'sleep 86400 & wait\n');
    const createDisk = (name: string, ...options: string[]) =>
      run('qemu-img', ['create', '-f', 'qcow2', ...options, join(this.folder, `${name}.qcow2`), '32G']);
    for (const name of disks) await createDisk(name);
    await createDisk('root', '-u', '-F', 'raw', '-b', '/media/root.ext4');
  }

  private async waitForShell(host: number, formerBootId = ''): Promise<void> {
    const hasBooted = async () => {
      this.assertOn();
      const bootId = await this.send(host, readBootId, 60_000).catch(() => '');
      return bootId !== '' && bootId !== formerBootId;
    };
    await waitFor(hasBooted, { timeout: 1200, every: 3000, what: `a shell at 192.0.2.${host}` });
  }

  private async runAt(host: number, script: string): Promise<string> {
    const log = (line: string) =>
      appendFileSync(
        join(this.folder, 'commands.log'),
        `${new Date().toISOString().slice(11, 19)} ${line}\n`,
      );
    log(`192.0.2.${host}# ${script}`);
    const output = await this.send(
      host,
      `(set -e\n${script}\n) </dev/null 2>&1; echo "exit $?"`,
      commandTimeoutMs,
      log,
    );
    if (!output.endsWith('exit 0')) throw new Error(`'${script}' failed:\n${output}`);
    return output.replace(/\s*exit 0$/, '');
  }

  private async send(
    host: number,
    input: string,
    timeout: number,
    onLine = (_line: string) => {},
  ): Promise<string> {
    const [program, ...prefix] = this.networkPrefix;
    const client = ['busybox', 'nc', `192.0.2.${host}`, '23'];
    // Nothing closes the connection if the emulator crashes.
    const crash = new AbortController();
    const watch = setInterval(() => this.isOn || crash.abort(), 1000);
    try {
      const options = { input: `${input}\n`, timeout, onLine, signal: crash.signal };
      return (await run(program, [...prefix, ...client], options)).stdout.trim();
    } finally {
      clearInterval(watch);
      this.assertOn();
    }
  }
}
