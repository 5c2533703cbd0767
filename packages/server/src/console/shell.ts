/** Runs node login shells and container consoles, each on its own pseudoterminal. */
import { closeSync, constants, openSync } from 'node:fs';
import { Duplex } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import type { IPty } from '@lydell/node-pty';
import { signalExitCodeBase } from '../guests/exec/command.ts';
import { withUmask } from '../host/process/exec.ts';
import type { ConsoleTarget } from './session.ts';
import type { Resizable } from './term-protocol.ts';

/**
 * Returns a target that runs `login`. It prompts for a user and password, except for root@pam, who is already
 * authenticated as root.
 */
export function shellTarget(user: string): ConsoleTarget {
  return programTarget('/bin/login', user === 'root@pam' ? ['-f', 'root'] : []);
}

/** Returns a target that runs a host program on its own pseudoterminal. */
export function programTarget(program: string, args: readonly string[]): ConsoleTarget {
  return { terminal: true, open: () => openTerminal(program, args) };
}

/**
 * Holds a descriptor of the program's side of the pseudoterminal. The `login` of util-linux closes all of its
 * own descriptors around vhangup(2). Without another one, a read at that moment fails with EIO, and node-pty
 * closes the terminal.
 */
function keepOpenUntilExit(pty: IPty): void {
  // The type declarations of node-pty omit this property.
  const { ptsName } = pty as IPty & { readonly ptsName: string };
  try {
    const descriptor = openSync(ptsName, constants.O_RDWR | constants.O_NOCTTY);
    pty.onExit(() => closeSync(descriptor));
  } catch (error) {
    pty.kill('SIGKILL');
    throw error;
  }
}

/**
 * Runs a program on a pseudoterminal. Writes and resizes are ignored after the program exits, because its
 * file descriptor is closed and may have been reused.
 */
export async function openTerminal(
  program: string,
  args: readonly string[],
  cwd = '/root',
): Promise<Duplex & Resizable & { readonly exitCode: Promise<number> }> {
  // Load the native module lazily, so that it uses no memory until the first shell is opened.
  const { spawn } = await import('@lydell/node-pty');
  const options = {
    name: 'xterm-256color',
    cols: 80,
    rows: 24,
    cwd,
    env: {
      TERM: 'xterm-256color',
      PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      LANG: 'C.UTF-8',
    },
    encoding: null,
  };
  // The daemon's umask would hide the files that an administrator creates, such as apt keys, from other users.
  const pty = withUmask(0o022, () => spawn(program, [...args], options));
  keepOpenUntilExit(pty);
  let ended = false;
  /**
   * Runs `act` unless the program has exited. Catches errors, because the exit may not have been detected
   * yet.
   */
  const whileOpen = (act: () => void): void => {
    if (ended) return;
    try {
      act();
    } catch {
      ended = true;
    }
  };
  // A multibyte character may be split across chunks.
  const decoder = new StringDecoder('utf8');
  const stream = new Duplex({
    read() {
      whileOpen(() => pty.resume());
    },
    write(chunk: Buffer, _encoding, done) {
      whileOpen(() => pty.write(decoder.write(chunk)));
      done();
    },
    destroy(error, done) {
      whileOpen(() => pty.kill('SIGHUP'));
      done(error);
    },
  });
  pty.onData((data: string | Buffer) => {
    if (stream.destroyed) return;
    if (!stream.push(typeof data === 'string' ? Buffer.from(data) : data)) whileOpen(() => pty.pause());
  });
  pty.onExit(() => {
    ended = true;
    if (!stream.destroyed) stream.push(null);
  });
  return Object.assign(stream, {
    exitCode: new Promise<number>((resolve) =>
      pty.onExit(({ exitCode, signal }) => resolve(signal ? signalExitCodeBase + signal : exitCode)),
    ),
    resize: (columns: number, rows: number) => whileOpen(() => pty.resize(columns, rows)),
  });
}
