/** `ryokan ssh` runs the OpenSSH client with the address, login name and keys of a guest. */
import type { AddressInfo, Server } from 'node:net';
import { resolve } from 'node:path';
import type { GuestConnection } from '@ryokan/api/methods/network/guest-connection.ts';
import { ApiError, errorText, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { runProgram } from '../../run-program.ts';
import type { Session } from '../../session.ts';
import { readConnection } from './connection.ts';
import { findGuest, type GuestRow, guestLabel, guestPath } from './find-guest.ts';
import { currentStatus, guestHelp, guestSpec, isPaused, note } from './guest-command.ts';
import { identityFiles } from './ssh-keys.ts';

/** A guest whose SSH server does not respond counts as booting for this long after its start. */
const bootSeconds = 600;
/** The exit code with which ssh reports its own errors. */
const sshFailed = 255;

async function waitForConnection(
  session: Session,
  guest: GuestRow,
  timeoutSeconds: number | undefined,
): Promise<GuestConnection> {
  let connection = await readConnection(session, guest);
  if (connection.state !== 'waiting') return connection;
  const status = await currentStatus(session, guest);
  // A task that has locked the guest resumes it by itself.
  if (isPaused(status) && !status.lock)
    throw new ApiError(500, `${guestLabel(guest)} is paused. Resume it with 'ryokan start ${guest.vmid}'`);
  const seconds = timeoutSeconds ?? bootSeconds - (status.uptime ?? 0);
  const deadline = Date.now() + seconds * 1000;
  if (seconds > 0) note(session, `Waiting for SSH in ${guestLabel(guest)}; Ctrl-C ends only the wait`);
  while (connection.state === 'waiting' && Date.now() < deadline) {
    await session.system.sleep(500);
    connection = await readConnection(session, guest);
  }
  return connection;
}

/**
 * Listens on a loopback port whose connections lead to the guest through its node. The address of a guest in a private
 * network of another node is unreachable from here, or belongs to a different guest.
 */
async function openRelay(session: Session, guest: GuestRow): Promise<Server> {
  const { createServer } = await import('node:net');
  const server = createServer((client) => {
    client.on('error', () => client.destroy());
    session.api.stream(`${guestPath(guest)}/sshwebsocket`, {}).then(
      (stream) => {
        stream.on('error', () => client.destroy());
        client.on('close', () => stream.destroy());
        client.pipe(stream).pipe(client);
      },
      (error: unknown) => {
        session.system.err(errorText(error));
        client.destroy();
      },
    );
  });
  await new Promise<void>((done, reject) => server.once('error', reject).listen(0, '127.0.0.1', done));
  return server;
}

/**
 * The node of a lab has its own network namespace, outside of which its private addresses lead elsewhere. The kernel
 * lists only the Unix sockets of the reader's namespace.
 */
export function sharesNetworkWithNode({ system, dataDir }: Session): boolean {
  return system.readText('/proc/net/unix')?.includes(` ${resolve(dataDir, 'run/daemon.sock')}\n`) === true;
}

function sshOptions(session: Session, guest: GuestRow, user: string | undefined): string[] {
  return [
    // A DHCP address passes from guest to guest, so the host key is remembered under the guest's permanent ID.
    `HostKeyAlias=ryokan-${guest.uid ?? guest.vmid}`,
    `UserKnownHostsFile="${session.dataDir.replaceAll('%', '%%')}/guest-known-hosts"`,
    'CheckHostIP=no',
    'StrictHostKeyChecking=accept-new',
    'ConnectTimeout=60',
  ]
    .flatMap((option) => ['-o', option])
    .concat(identityFiles(session.system).flatMap((path) => ['-i', path]))
    .concat(user === undefined ? [] : ['-l', user]);
}

const spec = guestSpec('ssh', 'one', {
  command: { type: 'array' },
  user: { type: 'string' },
  identity: { type: 'string', format: 'file' },
  timeout: { type: 'integer' },
});

export const sshCommand: LocalCommand = {
  spec: { ...spec, args: ['guest', 'command'], endsWithCommand: true },
  description:
    'Logs in to a guest with SSH, or runs a command there and returns its exit code. Example: ryokan ssh demo -- uname -r',
  paramHelp: {
    ...guestHelp,
    command: { description: "Command for the guest's shell, as with ssh. Put the options before it." },
    user: { description: 'Login name. USER@GUEST works too.', default: 'that of the guest' },
    identity: { description: 'File with a private key to try first.' },
    timeout: { description: 'Seconds to wait for SSH.', default: 'while the guest is booting' },
  },
  async run(session, parsed) {
    const [, typedUser, name = ''] = /^(?:([\w.-]+)@)?(.*)$/s.exec(singleParam(parsed, 'guest') ?? '') ?? [];
    const timeout = singleParam(parsed, 'timeout');
    if (timeout !== undefined && !/^\d+$/.test(timeout))
      throw new UsageError(`--timeout is a number of seconds, not '${timeout}'`, spec.words);
    const guest = await findGuest(session, name);
    const connection = await waitForConnection(session, guest, timeout ? Number(timeout) : undefined);
    const { state, address, message, missing } = connection;
    if (state === 'stopped')
      throw new ApiError(500, `${guestLabel(guest)} is stopped. Start it with 'ryokan start ${guest.vmid}'`);
    const exec = `'ryokan exec ${guest.vmid} -- ${guest.type === 'lxc' ? 'sh' : 'COMMAND'}'`;
    if (state === 'running' && missing === 'ssh')
      throw new ApiError(
        500,
        `${guestLabel(guest)} is an application without an SSH server. Open a shell with ${exec}, or read its output with 'ryokan logs ${guest.vmid}'`,
      );
    const fallback = `${exec} and 'ryokan console ${guest.vmid}' work without a network`;
    if (address === undefined) throw new ApiError(500, `${guestLabel(guest)}: ${message} ${fallback}`);
    const user = singleParam(parsed, 'user') ?? typedUser ?? connection.user;
    const identity = singleParam(parsed, 'identity');
    const needsRelay =
      connection.private === 1 && (guest.node !== session.localNode || !sharesNetworkWithNode(session));
    const relay = needsRelay ? await openRelay(session, guest) : undefined;
    try {
      const code = await runProgram('ssh', [
        ...(identity === undefined ? [] : ['-i', identity]),
        ...sshOptions(session, guest, user),
        ...(relay
          ? ['-p', String((relay.address() as AddressInfo).port), '--', '127.0.0.1']
          : ['--', address]),
        ...[parsed.params.command ?? []].flat(),
      ]);
      if (code === sshFailed && session.system.stderrIsTerminal)
        note(session, `If the login failed, try --user and --identity. ${fallback}`);
      return code;
    } finally {
      relay?.close();
    }
  },
};
