/**
 * The appliance is a short-lived VM that mounts untrusted file systems in place of the node. It has the kernel of the
 * image `tiny` and no network, and QEMU emulates it in the sandbox, without access to KVM. Its responses are untrusted too.
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { shellQuoted } from '@ryokan/api/command-line/shell-quoted.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';
import type { ServeOptions } from '../../storage/images/image-server.ts';
import { NbdServer, type ServedDisk } from '../../storage/images/nbd/server.ts';
import { stagingPath } from '../../storage/sources/uploads/staging.ts';
import { stagedFileUndo } from '../../storage/sources/uploads/undos.ts';
import { deadline } from '../../util/deadline.ts';
import { tinyFileNames } from '../builders/tiny.ts';

/**
 * Runs a constant script with `sh -e` in the appliance, and returns its output. Calls must not overlap. All strings
 * have one character per byte, so that file names in any encoding stay intact.
 */
export type Shell = (script: string, ...args: string[]) => Promise<string>;

export interface ApplianceOptions extends Pick<ServeOptions, 'run' | 'signal' | 'undo'> {
  /** The folder with the files of the image `tiny`. */
  readonly tiny: string;
}

const timeout = deadline(600_000, 'progress');
const maxCpuSeconds = 1800;
const maxResponseBytes = 4 * 1024 ** 2;

const qemuArgs = (disks: readonly string[]): string[] => [
  ...['-nodefaults', '-no-user-config', '-no-reboot', '-display', 'none', '-sandbox', 'on'],
  ...['-accel', 'tcg,tb-size=128', '-m', '512', '-kernel', '/kernel', '-initrd', '/initrd'],
  ...['-append', 'quiet panic=-1 oops=panic no_timer_check cryptomgr.notests'],
  ...['-chardev', 'stdio,id=shell,signal=off', '-device', 'virtio-serial-pci,addr=2,max_ports=2'],
  ...['-device', 'virtserialport,chardev=shell,nr=1'],
  ...disks.flatMap((key, index) => [
    ...['-blockdev', `driver=nbd,node-name=${key},server.type=unix,server.path=/nbd,export=${key}`],
    '-device',
    // A VM can have more disks than the bus has slots.
    `virtio-blk-pci,drive=${key},serial=${key},werror=report,multifunction=on,addr=${(3 + (index >> 3)).toString(16)}.${index & 7}`,
  ]),
];

/** The key of a disk, such as `scsi0`, is its serial number in the appliance. `work` must unmount what it mounts. */
export async function withAppliance<T>(
  disks: ReadonlyMap<string, ServedDisk>,
  options: ApplianceOptions,
  work: (shell: Shell) => Promise<T>,
): Promise<T> {
  const folder = stagingPath(options.run);
  options.undo(stagedFileUndo, { path: folder });
  await mkdir(folder, { mode: 0o700 });
  const read = {
    '/nbd': join(folder, 'nbd'),
    '/kernel': join(options.tiny, tinyFileNames.kernel),
    '/initrd': join(options.tiny, tinyFileNames.appliance),
  };
  const server = await NbdServer.listen(read['/nbd'], disks);
  try {
    const sandbox = { read, cpu: maxCpuSeconds, withoutProc: true };
    const qemu = await sandboxed(sandbox, '/usr/bin/qemu-system-x86_64', qemuArgs([...disks.keys()]));
    return await withShell(qemu, options.signal, work);
  } finally {
    server.close();
    await rm(folder, { recursive: true, force: true });
  }
}

const crashed = () =>
  new RyokanError('failed', msg`[launch.applianceCrashed] the helper VM that mounts the disks has crashed`);

/** Each response is one line, with the exit code and the output in base64. The first one reports the end of the boot. */
async function withShell<T>(
  { program, args }: { readonly program: string; readonly args: readonly string[] },
  signal: AbortSignal,
  work: (shell: Shell) => Promise<T>,
): Promise<T> {
  const requests = new PassThrough();
  const done = new AbortController();
  let received = '';
  let onResponse = (_line: string) => {};
  const exit = run(program, args, {
    inputFrom: requests,
    signal: AbortSignal.any([signal, done.signal]),
    waitForExitOnAbort: true,
    timeout,
    async onData(bytes) {
      received += bytes.toString('latin1');
      if (received.length > maxResponseBytes) throw crashed();
      if (!received.endsWith('\n')) return;
      onResponse(received);
      received = '';
    },
  }).then(() => Promise.reject(crashed()));
  const response = () => Promise.race([exit, new Promise<string>((resolve) => (onResponse = resolve))]);
  try {
    await response();
    return await work(async (script, ...words) => {
      const command = `(set -e -- ${words.map(shellQuoted).join(' ')}\n${script}\n) </dev/null >/tmp/out 2>&1`;
      requests.write(Buffer.from(`${command}; echo $? $(base64 /tmp/out)\n`, 'latin1'));
      const [code, ...parts] = (await response()).trim().split(' ');
      const output = Buffer.from(parts.join(''), 'base64');
      if (code === '0') return output.toString('latin1');
      throw new Error(
        output
          .subarray(-500)
          .toString()
          .replace(/[\p{Cc} ]+/gu, ' ')
          .trim(),
      );
    });
  } finally {
    done.abort();
    requests.end();
    await exit.catch(() => {});
  }
}
