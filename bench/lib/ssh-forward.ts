/** Forwards Unix sockets between two lab nodes through `ssh`, as Proxmox VE does for a migration. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { addressOf, type LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { waitFor } from '../../test/support/node/wait.ts';
import { CannotMeasure } from './figure.ts';
import type { Lab } from './lab.ts';

const sshd = '/usr/sbin/sshd';
const port = '61022';
/** The fastest cipher of OpenSSH on a CPU with AES instructions. */
const cipher = 'aes128-gcm@openssh.com';

export interface SshRoute {
  readonly lab: Lab;
  readonly source: LabNode;
  readonly target: LabNode;
  /** Holds the key and the forwarded sockets. */
  readonly folder: string;
}

/** Returns the socket on the source that leads to the socket `path` on the target. */
export const forwardedPath = (path: string): string => `${path}.ssh`;

/** Starts an SSH server on the target. `forward` logs in and forwards sockets, and its time belongs to the baseline. */
export async function withSshServer<T>(
  { lab, source, target, folder }: SshRoute,
  work: (forward: (paths: readonly string[]) => Promise<void>) => Promise<T>,
): Promise<T> {
  if (!existsSync(sshd)) throw new CannotMeasure('openssh-server is not installed');
  const key = join(folder, 'key');
  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  mkdirSync('/run/sshd', { recursive: true });
  const host = addressOf(target.name);
  const children: ChildProcess[] = [];
  const start = (node: LabNode, command: string[], options: Record<string, string>) => {
    const [nsenter, ...args] = lab.inNetworkOf(node);
    const settings = Object.entries(options).map(([name, value]) => `-o${name}=${value}`);
    children.push(
      spawn(nsenter, [...args, ...command, '-p', port, '-oLogLevel=ERROR', ...settings], { stdio: 'ignore' }),
    );
  };
  const wait = { timeout: 30, every: 5, what: 'SSH' };
  try {
    const pidFile = join(folder, 'sshd.pid');
    const server = {
      ListenAddress: host,
      AuthorizedKeysFile: `${key}.pub`,
      StrictModes: 'no',
      UsePAM: 'yes',
      PidFile: pidFile,
    };
    start(target, [sshd, '-D', '-f', '/dev/null', '-h', key], server);
    await waitFor(() => existsSync(pidFile), wait);
    return await work(async (paths) => {
      const forwards = paths.flatMap((path) => ['-L', `${forwardedPath(path)}:${path}`]);
      start(source, ['ssh', host, '-N', '-F', '/dev/null', '-i', key, '-c', cipher, ...forwards], {
        BatchMode: 'yes',
        StrictHostKeyChecking: 'no',
        UserKnownHostsFile: '/dev/null',
        // QEMU does not run as root.
        StreamLocalBindMask: '0111',
      });
      await waitFor(() => paths.every((path) => existsSync(forwardedPath(path))), wait);
    });
  } finally {
    for (const child of children) child.kill();
  }
}
