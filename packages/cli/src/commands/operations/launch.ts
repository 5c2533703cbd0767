/** `ryokan launch` and `ryokan image list`. */
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { LaunchedGuest, launchOptions } from '@ryokan/api/methods/guests/launch.ts';
import type { ParamValues, ParsedArguments } from '../../arguments.ts';
import { ApiError, exitCode, LocalError } from '../../errors.ts';
import { type LocalCommand, singleParam, specOf } from '../../local-command.ts';
import { machineReadableText } from '../../output/render.ts';
import { readParams } from '../../run-method.ts';
import type { Session } from '../../session.ts';
import { followAndReport } from '../../task-follow.ts';
import { printRows } from '../template-commands.ts';

const defaultWaitSeconds = 600;

const launchPath = (session: Session, parsed: ParsedArguments): string =>
  `/nodes/${encodeURIComponent(singleParam(parsed, 'node') ?? session.localNode)}/launch`;

/** Returns the saved keys and those of the person at the terminal, and the command that uses one of them. */
async function defaultLogin(
  { system, api }: Session,
  note: (text: string) => void,
  beforeNewKey: () => Promise<void>,
): Promise<{ keys: string[]; ssh: string }> {
  const { HOME = '/root', SUDO_USER } = system.env;
  const account = system
    .readText('/etc/passwd')
    ?.split('\n')
    .find((line) => line.startsWith(`${SUDO_USER}:`));
  const home = account?.split(':')[5] ?? HOME;
  const publicKey = (path: string) => system.readText(`${path}.pub`)?.trim() ?? [];
  const { data } = await api.call('GET', '/access/users/root@pam/ssh-keys', {});
  const keys = [
    ...(data as { key: string }[]).map(({ key }) => key),
    ...['ed25519', 'ecdsa', 'rsa'].flatMap((type) => publicKey(`${home}/.ssh/id_${type}`)),
  ];
  if (keys.length > 0) return { keys, ssh: 'ssh' };
  const path = `${HOME}/.ssh/ryokan`;
  if (system.readText(`${path}.pub`) === undefined) {
    await beforeNewKey();
    await generateKey(path);
    note(`You have no SSH key, so ${path} was created.\n`);
  }
  return { keys: [path].flatMap(publicKey), ssh: `${SUDO_USER ? 'sudo ' : ''}ssh -i ${path}` };
}

/** Rejects if the launch would be refused for another reason than the missing key. */
async function assertLaunchable({ api }: Session, path: string, params: ParamValues): Promise<void> {
  await api.call('POST', path, { ...params, 'dry-run': '1' }).catch((error: unknown) => {
    if (!(error instanceof ApiError && 'ssh-public-keys' in error.errors)) throw error;
  });
}

async function generateKey(path: string): Promise<void> {
  const { spawnSync } = await import('node:child_process');
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  // Without input, ssh-keygen does not overwrite an existing key.
  const { status } = spawnSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', path], {
    stdio: 'ignore',
  });
  if (status !== 0)
    throw new LocalError(
      `The SSH key ${path} could not be created. Specify one with --ssh-public-keys FILE.`,
    );
}

async function waitForSsh(
  { api, system }: Session,
  path: string,
  seconds: number,
  note: (text: string) => void,
): Promise<LaunchedGuest[]> {
  const deadline = Date.now() + seconds * 1000;
  for (let shown = ''; ; await system.sleep(500)) {
    const guests = (await api.call('GET', path, {})).data as LaunchedGuest[];
    const waiting = guests.filter(({ state }) => state === 'waiting');
    const [first] = waiting;
    if (!first || Date.now() >= deadline) return guests;
    const line = `waiting for ${first.address ? `SSH at ${first.address}` : 'an address'} (${first.name}); Ctrl-C ends only the wait\n`;
    if (line !== shown) note(line);
    shown = line;
  }
}

function loginLine({ vmid, type, name, state, command, port }: LaunchedGuest, ssh: string): string {
  const other =
    state === 'stopped'
      ? `${type === 'lxc' ? 'pct' : 'qm'} start`
      : type === 'lxc'
        ? 'pct enter'
        : 'qm terminal';
  const forwarded = port ? `, also at port ${port} of the node` : '';
  return `# ${name}${forwarded}\n${command?.replace('ssh', ssh) ?? `${other} ${vmid}`}\n`;
}

const launch: LocalCommand = {
  spec: {
    words: 'ryokan launch',
    args: ['image', 'name'],
    params: { timeout: { type: 'integer' } },
    required: ['image', 'name'],
    implied: [],
  },
  inherits: { method: 'launch.create', except: [] },
  description:
    'Creates and starts guests from an image, and prints the ssh command. Example: ryokan launch debian-13 web',
  paramHelp: {
    timeout: {
      description: 'Seconds to wait for SSH, or 0 not to wait.',
      default: String(defaultWaitSeconds),
    },
    'ssh-public-keys': {
      description: 'File with public SSH keys.',
      default: 'the saved keys of root@pam and your own',
    },
  },
  async run(session, parsed) {
    const { system, output } = session;
    const {
      timeout = defaultWaitSeconds,
      node: _node,
      ...params
    } = await readParams(session, specOf(session.manifest, launch), parsed);
    const note = output.quiet ? () => {} : system.err;
    const path = launchPath(session, parsed);
    const check = () => assertLaunchable(session, path, params);
    const login =
      params['ssh-public-keys'] === undefined ? await defaultLogin(session, note, check) : undefined;
    if (login) params['ssh-public-keys'] = [...new Set(login.keys)].join('\n');
    const upid = String((await session.api.call('POST', path, params)).data);
    if (session.rawOptions.detach === '1') {
      system.out(`${upid}\n`);
      return exitCode.ok;
    }
    const code = await followAndReport(session, upid, note);
    const seconds = code === exitCode.ok ? Number(timeout) : 0;
    const guests = await waitForSsh(session, `${path}/${encodeURIComponent(upid)}`, seconds, note);
    const machine = await machineReadableText(guests, output.format, system.loadYaml);
    system.out(machine ?? guests.map((guest) => loginLine(guest, login?.ssh ?? 'ssh')).join(''));
    const silent = guests.filter(({ state }) => state === 'waiting' || state === 'stopped');
    if (seconds === 0 || silent.length === 0) return code;
    system.err(
      `SSH does not respond in ${silent.map(({ name }) => name).join(', ')}. Check the console, and that the bridge has a DHCP server.\n`,
    );
    return exitCode.refused;
  },
};

const list: LocalCommand = {
  spec: { words: 'ryokan image list', args: [], params: {}, required: [], implied: [] },
  inherits: { method: 'launch.options', except: [] },
  description: "Lists the images and templates for 'ryokan launch'.",
  paramHelp: {},
  plain: true,
  async run(session, parsed) {
    const { data } = await session.api.call('GET', launchPath(session, parsed), {});
    const { images, problems } = data as ResultOf<typeof launchOptions>;
    for (const { message } of problems) session.system.err(`${message}\n`);
    return printRows(session, images, ['IMAGE', 'TYPE', 'CACHED', 'DESCRIPTION'], (row) => [
      String(row.image),
      row.type === 'lxc' ? 'container' : 'VM',
      row.cached ? 'yes' : 'no',
      row.description === row.image ? '' : String(row.description),
    ]);
  },
};

export const launchCommands: readonly LocalCommand[] = [launch, list];
