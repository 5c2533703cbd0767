/**
 * The mount namespace from which a container is started. The container's volumes are mounted only in this
 * namespace. The volumes and their loop devices are therefore released when the last process in the namespace
 * exits, for any reason. The host's mounts are never changed. If the host's mounts are shared (the systemd
 * default), unmounts on the host propagate into the namespace. This prevents a container from keeping
 * unrelated file systems busy.
 */

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readMounts } from '../../../host/mount-table.ts';
import { run } from '../../../host/process/exec.ts';
import { launch } from '../../../host/process/launch.ts';
import { stagingDir } from '../host-input.ts';

/**
 * Shell script that mounts the staging directory (its first argument), waits for a line on stdin, and then
 * execs the remaining arguments. It exits if stdin closes first. The umask is reset so that the container's
 * root can traverse the cgroup directories that LXC creates.
 */
const waitThenExecScript =
  'umask 022 && mount -t tmpfs -o mode=0755,size=256k tmpfs "$1" && shift && echo ready && read -r _ && exec "$@" <&-';

/**
 * Runs mount(8) in the mount namespace of a process, with private propagation. A bind-mounted host directory
 * keeps its current submounts and is not affected by later mounts and unmounts on the host.
 */
export async function mountInNamespace(pid: number, args: readonly string[]): Promise<void> {
  await run('mount', ['--namespace', String(pid), '--make-rprivate', ...args]);
}

/**
 * Makes the mounts at and below a path in the namespace read-only. This must happen before the container's
 * user namespace inherits the mounts, because the container's root then cannot remount them writable. It
 * could do so if they were made read-only inside the container's own namespace.
 */
export async function makeReadOnly(pid: number, path: string): Promise<void> {
  for (const { point } of await readMounts(pid)) {
    if (point === path || point.startsWith(`${path}/`))
      await mountInNamespace(pid, ['-o', 'remount,bind,ro', point]);
  }
}

export class MountNamespace {
  private constructor(
    private readonly child: ChildProcess,
    readonly pid: number,
  ) {}

  /**
   * Creates a namespace in which `command` will later run. Mounts below the directory `hidden` are unmounted
   * in the new namespace, so that it does not keep the volumes of other tasks busy. `commandPrefix` is
   * prepended to the command line that creates the namespace.
   */
  static async open(
    command: readonly string[],
    hidden: string,
    commandPrefix: readonly string[] = [],
  ): Promise<MountNamespace> {
    mkdirSync(stagingDir, { recursive: true, mode: 0o755 });
    const [program = 'unshare', ...args] = [
      ...commandPrefix,
      'unshare',
      '--mount',
      '--propagation',
      'slave',
      '--',
      'sh',
      '-c',
      waitThenExecScript,
      'sh',
      stagingDir,
      ...command,
    ];
    const { child } = launch(program, args, { stdin: 'pipe', stdout: 'pipe', stderr: 'pipe', ref: true });
    child.stdin?.on('error', () => {});
    const failed = Promise.race([once(child, 'error'), once(child, 'close')]).then(([reason]: unknown[]) => {
      throw new RyokanError(
        'failed',
        msg`[lxc.namespaceFailed] the mount namespace of the container could not be created: ${String(reason)}`,
      );
    });
    failed.catch(() => {});
    if (child.stdout) await Promise.race([once(child.stdout, 'data'), failed]);
    const namespace = new MountNamespace(child, child.pid ?? 0);
    await namespace.unmountBelow(hidden);
    return namespace;
  }

  /**
   * Runs mount(8) with these arguments in the namespace. Source and target are host paths as seen from the
   * namespace.
   */
  async mount(args: readonly string[]): Promise<void> {
    await mountInNamespace(this.pid, args);
  }

  /**
   * Unmounts a path and resolves once all data is flushed and the volume is released. `close` alone does not
   * wait for this.
   */
  async unmount(path: string): Promise<void> {
    await run('umount', ['--namespace', String(this.pid), path]);
  }

  /** Returns the host path through which a path in the namespace can be accessed. */
  path(inside: string): string {
    return `/proc/${this.pid}/root${inside}`;
  }

  /** Creates a subdirectory of the staging directory and returns its path in the namespace. */
  folder(name: string): string {
    const path = `${stagingDir}/${name}`;
    mkdirSync(this.path(path));
    // The container's root must be able to traverse the directory, regardless of this process's umask.
    chmodSync(this.path(path), 0o755);
    return path;
  }

  /** Runs the command. Resolves to its exit code and stderr output. */
  async runCommand(signal: AbortSignal): Promise<{ code: number; words: string }> {
    let words = '';
    this.child.stderr?.on('data', (data) => {
      words += String(data);
    });
    const end = once(this.child, 'close', { signal });
    this.child.stdin?.write('\n');
    const [code] = (await end) as [number | null];
    return { code: code ?? -1, words };
  }

  /** Closes the namespace. If the command was never started, this releases all mounts in it. */
  close(): void {
    this.child.stdin?.end();
    this.child.stdout?.destroy();
    this.child.stderr?.destroy();
    this.child.unref();
  }

  private async unmountBelow(folder: string): Promise<void> {
    const mounted = (await readMounts(this.pid)).filter(({ point }) => point.startsWith(`${folder}/`));
    for (const { point } of mounted.reverse())
      await run('umount', ['--namespace', String(this.pid), '--lazy', point], { okCodes: [0, 32] });
  }
}
