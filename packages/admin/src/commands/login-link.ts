/**
 * Implements `ryokan login-link`. The code reaches this process through a pipe and is only written to stdout. In
 * the link it follows '#', which browsers send neither in requests nor in the Referer header.
 */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { loginLinkCreate } from '@ryokan/api/methods/access/login-link.ts';
import { ExecError } from '@ryokan/server/host/process/exec.ts';
import { labUrlOf } from '../lab/lab-cluster.ts';
import { pathsOf, readReady, runningDaemon } from '../node-settings.ts';
import { note, Problem, parseOptions, printLine } from '../terminal.ts';
import { client } from './shutdown-guests.ts';

const loginLinkOptions = (args: readonly string[]) =>
  parseOptions(args, { data: { type: 'string' }, url: { type: 'string' } }).values;

export async function loginLink(args: string[]): Promise<number> {
  const { data, url } = loginLinkOptions(args);
  if (url !== undefined && !(URL.canParse(url) && new URL(url).protocol === 'https:'))
    throw new Problem('--url takes the address of this node, such as https://pve1.example.com:8006', 2);
  const paths = pathsOf(data);
  const daemon = runningDaemon(paths);
  const ready = daemon && readReady(paths, daemon.pid);
  if (!ready)
    throw new Problem(`no node is running on ${paths.root}; start it, or name its folder with --data`);
  const request = ['pvesh', 'create', '/access/login-link', '--output-format', 'json'];
  const { stdout } = await client(paths, request, 30_000).catch((error: unknown) => {
    throw error instanceof ExecError && error.stderr !== '' ? new Problem(error.stderr.trim()) : error;
  });
  const { code, lifetime } = JSON.parse(stdout) as ResultOf<typeof loginLinkCreate>;
  note(
    `open this link within ${lifetime / 60} minutes to log in to ${ready.node} as root@pam; it works once`,
  );
  printLine(new URL(`/login-link#${code}`, url ?? labUrlOf(paths.root) ?? ready.url).href);
  return 0;
}
