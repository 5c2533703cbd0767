/**
 * Container consoles and node shells for VNC clients. A sandboxed process (vnc-console.ts) renders the terminal. That process
 * has access only to the client and terminal byte streams, while the daemon owns the terminal itself.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { Duplex } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { installedPath } from '../host/install-layout.ts';
import type { Logger } from '../host/log.ts';
import { nodeMounts, sandboxed, sandboxNode } from '../host/process/sandbox.ts';
import {
  type ConsoleSettings,
  clientDescriptor,
  encodeSettings,
  terminalDescriptor,
} from './screen/console-link.ts';
import { fontPath } from './screen/font.ts';
import type { ConsoleTarget } from './session.ts';
import { relayTerminal, TerminalParser } from './term-protocol.ts';

const script = installedPath('vnc-console.js');

/** Maximum number of characters of the renderer's stderr to log. */
const maxStderrLength = 2000;

/** Throws 'unsupported' if the console font is not installed. */
export function assertConsoleFontInstalled(): void {
  if (existsSync(fontPath)) return;
  throw new RyokanError(
    'unsupported',
    msg`[console.noFont] the VNC console requires the package unifont, which is not installed: apt install unifont`,
  );
}

/** Exposes `terminal` as a VNC server. The VNC password is the session's ticket. */
export function vncTarget(
  terminal: ConsoleTarget,
  appearance: Omit<ConsoleSettings, 'password'>,
  log: Logger,
): ConsoleTarget {
  return {
    terminal: false,
    async open(session) {
      const settings = { ...appearance, password: session.ticket };
      const [client] = await renderTerminal(() => terminal.open(session), settings, [clientDescriptor], log);
      return client as Duplex;
    },
  };
}

/** Connects a terminal to a new renderer. Returns a stream for each descriptor on which it serves the client. */
export async function renderTerminal(
  openTerminal: () => Duplex | Promise<Duplex>,
  settings: ConsoleSettings,
  descriptors: readonly number[],
  log: Logger,
): Promise<Duplex[]> {
  const { clients, link } = await startRenderer(descriptors, log);
  link.write(encodeSettings(settings));
  try {
    void relayTerminal(link, await openTerminal(), new TerminalParser());
  } catch (error) {
    link.destroy();
    throw error;
  }
  return clients;
}

/**
 * Starts the renderer process. All streams close when the process exits, and the process exits when any
 * stream closes.
 */
async function startRenderer(
  descriptors: readonly number[],
  log: Logger,
): Promise<{ clients: Duplex[]; link: Duplex }> {
  const read = { ...nodeMounts(), '/program/console.mjs': script };
  const { program, args } = await sandboxed({ read }, sandboxNode, [
    ...['--max-old-space-size=128', '/program/console.mjs'],
  ]);
  const pipes = [terminalDescriptor, ...descriptors].map(() => 'pipe' as const);
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe', ...pipes], cwd: '/' });
  const clients = descriptors.map((descriptor) => streamOf(child, descriptor));
  const link = streamOf(child, terminalDescriptor);
  let stderrText = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderrText = (stderrText + text).slice(0, maxStderrLength);
  });
  child.once('error', (err) => log.error({ err }, 'the VNC console could not be started'));
  child.once('close', (code) => {
    if (code) log.warn({ code, said: stderrText.trim() }, 'the VNC console has ended');
    for (const client of clients) client.destroy();
    link.destroy();
  });
  return { clients, link };
}

/**
 * Returns a child's pipe as a stream. The pipes that Node.js creates for a child process are bidirectional.
 */
function streamOf(child: ChildProcess, descriptor: number): Duplex {
  const stream = child.stdio[descriptor];
  if (!(stream instanceof Duplex)) throw new Error(`a console's process has no descriptor ${descriptor}`);
  stream.on('error', () => stream.destroy());
  return stream;
}
