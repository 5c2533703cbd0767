/**
 * Starts QEMU directly, without Ryokan. Used to test the test images themselves and to measure the baseline
 * for Ryokan's VM start time.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { waitFor } from '../node/wait.ts';
import { qmp, screendump } from './qmp.ts';

export interface RawQemuOptions {
  /**
   * Existing directory for the sockets and the serial log. Keep the path short, because Unix socket paths are
   * limited to 107 bytes.
   */
  readonly directory: string;
  /** Arguments appended to the defaults, for disks, networking and other devices. */
  readonly args: readonly string[];
  /** Wrapper command placed before `qemu-system-x86_64`, such as `ip netns exec NAME`. */
  readonly prefix?: readonly string[];
  /** Memory size in MiB. Defaults to 512. */
  readonly memory?: number;
  /** Also connects the serial port to the Unix socket `serial` in the directory. */
  readonly serialInput?: boolean;
  /** Lets the guest's clock count instructions, 2 ns each, so that its timeouts do not depend on the host's load. */
  readonly countsInstructions?: boolean;
}

export class RawQemu {
  readonly #child: ChildProcess;
  readonly #directory: string;
  #stderr = '';

  constructor(child: ChildProcess, directory: string) {
    this.#child = child;
    this.#directory = directory;
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text;
    });
  }

  get qmpPath(): string {
    return join(this.#directory, 'qmp');
  }

  get agentPath(): string {
    return join(this.#directory, 'qga');
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Throws an error containing QEMU's stderr if QEMU has exited. */
  assertRunning(): void {
    if (!this.running) throw new Error(`QEMU has ended: ${this.#stderr}`);
  }

  /** Returns everything the guest has written to its first serial port. */
  async serialLog(): Promise<string> {
    return readFile(join(this.#directory, 'serial.log'), 'latin1').catch(() => '');
  }

  /**
   * Waits until the serial log matches `pattern` and returns the elapsed time in seconds. Fails immediately
   * if QEMU has exited.
   */
  async waitForSerial(pattern: RegExp, timeout: number): Promise<number> {
    const startedAt = performance.now();
    let log = '';
    await waitFor(
      async () => {
        log = await this.serialLog();
        if (pattern.test(log)) return true;
        if (!this.running)
          throw new Error(`QEMU ended before ${pattern}: ${this.#stderr}\n${log.slice(-2000)}`);
        return false;
      },
      { timeout, what: () => `${pattern} on the serial port; its last lines:\n${log.slice(-2000)}` },
    );
    return (performance.now() - startedAt) / 1000;
  }

  command(name: string, args?: Record<string, unknown>): Promise<unknown> {
    return qmp(this.qmpPath, name, args);
  }

  screendump(file: string): Promise<void> {
    return screendump(this.qmpPath, file);
  }

  /** Waits for the QEMU process to exit on its own. */
  async waitForExit(timeout: number): Promise<void> {
    await waitFor(() => !this.running, { timeout, what: 'the end of the QEMU process' });
  }

  async kill(): Promise<void> {
    if (!this.running) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'exit');
  }
}

/** Starts QEMU under TCG with QMP, a serial log and a guest agent port. Resolves once QMP responds. */
export async function startRawQemu(options: RawQemuOptions): Promise<RawQemu> {
  const { directory } = options;
  const log = join(directory, 'serial.log');
  const args = [
    ...(options.countsInstructions
      ? ['-accel', 'tcg', '-icount', 'shift=1']
      : ['-accel', 'tcg,thread=multi']),
    ...['-cpu', 'max', '-smp', '2', '-m', String(options.memory ?? 512)],
    ...['-nodefaults', '-vga', 'std', '-display', 'none', '-no-reboot'],
    ...['-qmp', `unix:${join(directory, 'qmp')},server=on,wait=off`],
    ...(options.serialInput
      ? ['-chardev', `socket,id=log,path=${join(directory, 'serial')},server=on,wait=off,logfile=${log}`]
      : ['-chardev', `file,id=log,path=${log}`]),
    ...['-serial', 'chardev:log'],
    ...['-device', 'virtio-serial-pci', '-device', 'virtserialport,chardev=qga,name=org.qemu.guest_agent.0'],
    ...['-chardev', `socket,id=qga,path=${join(directory, 'qga')},server=on,wait=off`],
    ...options.args,
  ];
  const [program = 'qemu-system-x86_64', ...before] = [...(options.prefix ?? []), 'qemu-system-x86_64'];
  const child = spawn(program, [...before, ...args], { stdio: ['ignore', 'ignore', 'pipe'] });
  const qemu = new RawQemu(child, directory);
  await once(child, 'spawn');
  await waitFor(() => (qemu.running ? qemu.command('query-status').catch(() => undefined) : 'ended'), {
    timeout: 15,
    every: 20,
    what: 'an answer on the QMP socket',
  });
  qemu.assertRunning();
  return qemu;
}
