/** Runs commands as root on a Proxmox VE node, through one connection of OpenSSH with a pinned host key. */
import { spawn } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { shellQuoted } from '@ryokan/api/command-line/shell-quoted.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { ByteReader } from '../../util/byte-reader.ts';
import { type ChunkedSocket, connectInChunks } from '../../util/socket-chunks.ts';
import { unreachableError } from './api.ts';

export interface SshLogin {
  readonly server: string;
  readonly port: number;
  /** Fingerprint of the host key, as `scanHostKey` returns it. */
  readonly hostKey: string;
  readonly credential: { readonly key: string } | { readonly password: string };
}

export interface SshCommand {
  /** Its chunks are valid only until the next one is requested. */
  readonly output: ByteReader;
  write(text: string): void;
  /** Streams the rest of the input. If that fails, the input ends early, which the command then reports. */
  feed(input: AsyncIterable<Buffer>): void;
  /** Waits for the exit and returns the end of stderr. Throws 'unavailable' if the connection broke, or 'failed'. */
  finish(): Promise<string>;
  /** Discards the remaining output and gives the command time to clean up. Never throws. */
  close(): Promise<void>;
}

const closeTimeoutMs = 15_000;
const maxStderrLength = 8192;

/** Options for both the first connection and the one from there to another node. */
export const transportOptions: readonly string[] = [
  'StrictHostKeyChecking=yes',
  'EscapeChar=none',
  'ConnectTimeout=30',
  'ServerAliveInterval=15',
  'ServerAliveCountMax=4',
].flatMap((option) => ['-o', option]);

/** ssh calls this script with a prompt to get the password, and with the server's key to look up the known hosts. */
const callbackScript = `#!/bin/sh
if [ $# = 1 ]; then printenv RYOKAN_SSH_PASSWORD
elif [ "$1" = "$RYOKAN_SSH_HOST_KEY" ]; then echo "source $2 $3"
fi
`;

/** Returns the fingerprint of the host key that ssh prefers. */
export async function scanHostKey(server: string, port: number, signal: AbortSignal): Promise<string> {
  for (const type of ['ed25519', 'ecdsa', 'rsa']) {
    const args = ['-T', '8', '-t', type, '-p', String(port), '--', server];
    const { stdout } = await run('ssh-keyscan', args, { signal, okCodes: [0, 1], timeout: 30_000 });
    const key = /^[^#\s]+ \S+ (\S+)$/m.exec(stdout)?.[1];
    if (key) return `SHA256:${createHash('sha256').update(key, 'base64').digest('base64').slice(0, -1)}`;
  }
  throw unreachableError(server, msg`[pveSource.noSsh] no SSH server responds on port ${port}`);
}

/** Returns two connected sockets. A pipe of `spawn` would allocate a buffer for every 64 KiB. */
async function outputChannel(scratchFolder: string): Promise<ChunkedSocket & { readonly writer: Socket }> {
  const folder = await mkdtemp(join(scratchFolder, 'ssh-'));
  const path = join(folder, 'out');
  const server = createServer({ pauseOnConnect: true });
  try {
    await once(server.listen(path), 'listening');
    const [[writer], reader] = await Promise.all([once(server, 'connection'), connectInChunks(path)]);
    return { ...reader, writer: writer as Socket };
  } finally {
    server.close();
    await rm(folder, { recursive: true, force: true });
  }
}

/** The ssh process that holds the connection. Its remote command is `cat`, so it ends with this process. */
interface Master {
  /** Name of its socket, relative to the scratch folder, because the length of a socket path is limited. */
  readonly socket: string;
  /** Checks the connection with a round trip. Throws the reason if the connection has ended. */
  ping(): Promise<void>;
  close(): Promise<void>;
}

const pingByte = '\x05';

export class SshClient {
  private master: Promise<Master> | undefined;
  private readonly files: number[] = [];
  private readonly commands = new Set<SshCommand>();
  private readonly args: readonly string[];
  private readonly env: NodeJS.ProcessEnv;
  /** Set once the login is rejected. It is not tried again, which could get this node banned. */
  private rejection: RyokanError | undefined;

  constructor(
    private readonly login: SshLogin,
    private readonly scratchFolder: string,
    private readonly signal: AbortSignal,
  ) {
    const { server, port, hostKey, credential } = login;
    const callback = this.unlinkedFile(callbackScript);
    const authentication =
      'key' in credential
        ? [
            `IdentityFile=${this.unlinkedFile(`${credential.key.replaceAll('\r', '').trim()}\n`)}`,
            ...['PreferredAuthentications=publickey', 'IdentitiesOnly=yes', 'BatchMode=yes'],
          ]
        : ['PreferredAuthentications=password', 'NumberOfPasswordPrompts=1'];
    const options = [
      ...['HostKeyAlias=source', 'UserKnownHostsFile=/dev/null', 'GlobalKnownHostsFile=/dev/null'],
      `KnownHostsCommand=/bin/sh ${callback} %f %t %K`,
      // With AES instructions, this is several times as fast as the default cipher.
      'Ciphers=^aes128-gcm@openssh.com',
      ...authentication,
    ].flatMap((option) => ['-o', option]);
    this.args = [
      '-F',
      'none',
      ...transportOptions,
      ...options,
      '-p',
      String(port),
      '-l',
      'root',
      '--',
      server,
    ];
    this.env = {
      PATH: process.env.PATH,
      SSH_ASKPASS: callback,
      SSH_ASKPASS_REQUIRE: 'force',
      RYOKAN_SSH_HOST_KEY: hostKey,
      RYOKAN_SSH_PASSWORD: 'password' in credential ? credential.password : undefined,
    };
  }

  async start(words: readonly string[]): Promise<SshCommand> {
    this.signal.throwIfAborted();
    if (this.rejection) throw this.rejection;
    this.master ??= this.connect();
    const master = await this.master;
    const { socket, chunks, writer } = await outputChannel(this.scratchFolder);
    // The server passes the command to root's shell.
    const quoted = words.map(shellQuoted);
    // If the server allows no further session on the connection, ssh logs in by itself.
    const child = spawn('ssh', ['-S', master.socket, ...this.args, ...quoted], {
      cwd: this.scratchFolder,
      env: this.env,
      signal: this.signal,
      stdio: ['pipe', writer, 'pipe'],
    });
    writer.destroy();
    let stderr = '';
    const record = (text: unknown) => {
      stderr = `${stderr}${String(text)}`.slice(-maxStderrLength);
    };
    child.on('error', record);
    child.stderr.setEncoding('utf8').on('data', record);
    child.stdin.on('error', () => {});
    const exit = new Promise<number | null>((resolve) => child.once('close', resolve));
    const command: SshCommand = {
      output: new ByteReader(chunks),
      write: (text) => void child.stdin.write(text),
      feed: (input) => void pipeline(input, child.stdin).catch(() => {}),
      finish: async () => {
        child.stdin.end();
        const code = await exit;
        this.signal.throwIfAborted();
        // The exit status can arrive before the end of the output, so it does not rule out a broken connection.
        await master.ping();
        if (code !== 0) throw this.explainExit(code, stderr);
        return stderr;
      },
      close: async () => {
        child.stdin.end();
        socket.destroy();
        const timer = setTimeout(() => {
          child.kill('SIGKILL');
          // The master has the other end.
          child.stderr.destroy();
        }, closeTimeoutMs);
        await exit;
        clearTimeout(timer);
        this.commands.delete(command);
      },
    };
    this.commands.add(command);
    return command;
  }

  async close(): Promise<void> {
    await Promise.all([...this.commands].map((command) => command.close()));
    await (await this.master?.catch(() => undefined))?.close();
    for (const file of this.files.splice(0)) closeSync(file);
  }

  private async connect(): Promise<Master> {
    const socket = `ssh-${randomUUID()}`;
    const child = spawn('ssh', ['-M', '-S', socket, ...this.args, 'cat'], {
      cwd: this.scratchFolder,
      env: this.env,
      signal: this.signal,
    });
    let stderr = '';
    const record = (text: unknown) => {
      stderr = `${stderr}${String(text)}`.slice(-maxStderrLength);
    };
    child.on('error', record);
    child.stderr.setEncoding('utf8').on('data', record);
    child.stdin.on('error', () => {});
    const waiting: (() => void)[] = [];
    child.stdout.setEncoding('latin1').on('data', (text: string) => {
      for (const resolve of waiting.splice(0, text.split(pingByte).length - 1)) resolve();
    });
    const exit = new Promise<number | null>((resolve) => child.once('close', resolve)).then((code) => {
      this.master = undefined;
      rmSync(join(this.scratchFolder, socket), { force: true });
      return { code };
    });
    const ping = async () => {
      child.stdin.write(pingByte);
      const end = await Promise.race([exit, new Promise<void>((resolve) => waiting.push(resolve))]);
      this.signal.throwIfAborted();
      // Even a regular exit means that the server has closed the connection.
      if (end) throw this.explainExit(end.code || null, stderr);
    };
    await ping();
    return {
      socket,
      ping,
      async close() {
        child.kill();
        await exit;
      },
    };
  }

  private explainExit(code: number | null, stderr: string): RyokanError {
    const { server } = this.login;
    const reason =
      stderr
        .trim()
        .split(/[\r\n]+/)
        .slice(-3)
        .join(' | ')
        .slice(-600) || `ssh (${code})`;
    // ssh reports its own errors with 255.
    if (code !== null && code !== 255)
      return new RyokanError('failed', msg`[pveSource.readFailed] cannot read from the source: ${reason}`);
    if (stderr.includes('Host key verification failed'))
      return new RyokanError(
        'failed',
        msg`[pveSource.wrongHostKey] the SSH host key of ${server}, or of the guest's node, is not the confirmed one. Check its fingerprint, and connect the source again`,
      );
    if (!/Permission denied \(|Too many authentication failures/.test(stderr))
      return unreachableError(server, reason);
    this.rejection = new RyokanError(
      'failed',
      msg`[pveSource.sshRejected] the SSH login as root was rejected (${reason}). Check the password or SSH key, and connect the source again`,
    );
    return this.rejection;
  }

  /** Returns the path of a file that exists only while this process has it open, so that a crash leaves no key behind. */
  private unlinkedFile(content: string): string {
    const path = join(this.scratchFolder, `ssh-${randomUUID()}`);
    writeFileSync(path, '', { mode: 0o700, flag: 'wx' });
    const file = openSync(path, 'r');
    this.files.push(file);
    rmSync(path);
    const link = `/proc/${process.pid}/fd/${file}`;
    writeFileSync(link, content);
    return link;
  }
}
