/** The part of `ryokan up --demo` that follows the start of the node: a running VM, and the ways to reach both. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { installedPath, ryokanCommand } from '@ryokan/server/host/install-layout.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { waitUntil } from '@ryokan/server/util/wait-until.ts';
import { loginLink } from './commands/login-link.ts';
import { client } from './commands/shutdown-guests.ts';
import { pathsOf, readReady, runningDaemon } from './node-settings.ts';
import { note, Problem, printLine } from './terminal.ts';

const name = 'demo';

interface Resource {
  readonly vmid: number;
  readonly type: string;
  readonly node: string;
  readonly name?: string;
  readonly status?: string;
  readonly template?: number;
}

/** Runs the command line client on this terminal, so that it shows its progress. Returns its exit code. */
async function runClient(paths: DataPaths, words: readonly string[]): Promise<number> {
  const args = [installedPath('cli.cjs'), ...words, '--data', paths.root];
  const [code] = await once(
    spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit'] }),
    'exit',
  );
  return typeof code === 'number' ? code : 1;
}

async function findDemoGuests(paths: DataPaths): Promise<Resource[]> {
  const words = ['pvesh', 'get', '/cluster/resources', '--type', 'vm', '--output-format', 'json'];
  const guests = JSON.parse((await client(paths, words)).stdout) as Resource[];
  return guests.filter((guest) => guest.name === name && !guest.template);
}

/** Returns the exit code of the client, or 0 if there was nothing to do. */
async function ensureDemoGuest(paths: DataPaths): Promise<number> {
  const [guest, ...others] = await findDemoGuests(paths);
  if (!guest) {
    note(`launching the VM '${name}' from the image tiny`);
    return runClient(paths, [
      'launch',
      'tiny@built-in',
      name,
      '--nat',
      '1',
      '--memory',
      '256',
      '--disk',
      '2',
    ]);
  }
  if (others.length > 0)
    throw new Problem(`the node is running, but several guests are named '${name}', so none was started`);
  const path = `/nodes/${guest.node}/${guest.type}/${guest.vmid}`;
  // The list of resources may not have the state yet when the node has just started.
  const { stdout } = await client(paths, [
    'pvesh',
    'get',
    `${path}/status/current`,
    '--output-format',
    'json',
  ]);
  if ((JSON.parse(stdout) as Resource).status === 'stopped') {
    const code = await runClient(paths, ['start', String(guest.vmid)]);
    if (code !== 0) return code;
  }
  return runClient(paths, ['list', String(guest.vmid)]);
}

/** Waits until the node is ready. Returns the exit code. */
export async function runDemo(paths: DataPaths): Promise<number> {
  const state = () => {
    const daemon = runningDaemon(paths);
    return daemon ? readReady(paths, daemon.pid) && 'ready' : 'ended';
  };
  if ((await waitUntil(state, { intervalMs: 200 })) === 'ended')
    throw new Problem(`the node has ended, so the VM '${name}' was not started`);
  const code = await ensureDemoGuest(paths);
  await loginLink(['--data', paths.root]);
  if (code !== 0)
    throw new Problem(
      `the node is running, but the VM '${name}' is not ready; repeat 'up --demo' to try again`,
    );
  const data =
    paths.root === pathsOf(undefined).root && !process.env.RYOKAN_DATA ? '' : ` --data ${paths.root}`;
  note(`log in to the VM '${name}' with:`);
  printLine(`sudo ${ryokanCommand()} ssh ${name}${data}`);
  return 0;
}
