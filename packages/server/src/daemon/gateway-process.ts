/** Starts the gateway as an unprivileged process and restarts it if it crashes. */

import { type ChildProcess, spawn } from 'node:child_process';
import { RyokanError } from '@ryokan/api/errors.ts';
import { urlHost } from '@ryokan/api/host-port.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GatewayDynamicSettings, GatewayMessage, GatewaySettings } from '../gateway/settings.ts';
import type { Logger } from '../host/log.ts';
import { type NodeSettings, nodeAddress } from '../host/node-settings.ts';
import type { DataPaths } from '../host/paths.ts';
import { gatewayFlags } from '../host/process/heap-tuning.ts';
import { gatewayUser, requireUser } from '../host/process/users.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';
import { linesOf } from '../util/lines.ts';
import type { GatewayFiles } from './gateway-files.ts';

export interface GatewayOptions {
  readonly settings: NodeSettings;
  readonly paths: DataPaths;
  readonly files: GatewayFiles;
  /** A process from `spawnGateway`, which the first start uses if it is still running. */
  readonly preloaded?: ChildProcess | undefined;
  /** Returns the current dynamic settings. Called on every gateway start. */
  readonly dynamicSettings: () => GatewayDynamicSettings;
  /** Cleans up after a crashed gateway. */
  readonly cleanUp: () => Promise<void>;
  readonly log: Logger;
}

export interface GatewayProcess {
  /** Sends the current dynamic settings to the gateway. */
  update(): void;
  stop(): Promise<void>;
}

/** Delay before a crashed gateway is restarted, in ms. */
const restartDelayMs = 500;

export const gatewayUrl = (settings: NodeSettings): string =>
  `https://${urlHost(nodeAddress(settings))}:${settings.port}/`;

export async function startGateway(options: GatewayOptions): Promise<GatewayProcess> {
  let stopped = false;
  const { preloaded } = options;
  let child = await launch(options, preloaded && !hasExited(preloaded) ? preloaded : undefined);
  const restartOnExit = () => {
    child.once('exit', (code, signal) => {
      if (stopped) return;
      options.log.error({ code, signal }, 'the gateway ended; starting it again');
      setTimeout(() => void relaunch(), restartDelayMs);
    });
  };
  const relaunch = async () => {
    if (stopped) return;
    try {
      await options.cleanUp();
      child = await launch(options);
      restartOnExit();
    } catch (error) {
      options.log.error({ err: error }, 'the gateway could not be started');
      setTimeout(() => void relaunch(), restartDelayMs * 10);
    }
  };
  restartOnExit();
  return {
    update: () => sendToGateway(child, options.dynamicSettings()),
    stop: () =>
      new Promise((resolve) => {
        stopped = true;
        if (hasExited(child)) return resolve();
        child.once('exit', () => resolve());
        child.kill('SIGTERM');
      }),
  };
}

const hasExited = (child: ChildProcess): boolean => child.exitCode !== null || child.signalCode !== null;

/**
 * Returns setpriv arguments that switch to the given user and group, drop supplementary groups and
 * capabilities, and prevent privilege gain through setuid programs.
 */
const dropPrivilegesArgs = ({ uid, gid }: { readonly uid: number; readonly gid: number }): string[] => [
  ...['--reuid', String(uid), '--regid', String(gid), '--clear-groups'],
  ...['--inh-caps=-all', '--bounding-set=-all', '--no-new-privs'],
];

/** Starts a gateway process, which loads its code and then waits for its settings. It does not listen before that. */
export function spawnGateway(program: string): ChildProcess {
  const user = requireUser(gatewayUser);
  const command = [process.execPath, ...gatewayFlags, program];
  const child = spawn('/usr/bin/setpriv', [...dropPrivilegesArgs(user), '--', ...command], {
    stdio: ['pipe', 'pipe', 'inherit'],
    cwd: '/',
    // With `mallocTrimEnv`, the TLS buffer of every large response would be mapped and zeroed again.
    env: { NODE_ENV: 'production', LANG: 'C.UTF-8' },
  });
  child.on('error', () => {}).stdin?.on('error', () => {});
  return child;
}

function launch(options: GatewayOptions, child = spawnGateway(options.files.program)): Promise<ChildProcess> {
  const { settings, paths } = options;
  const input: GatewaySettings = {
    node: settings.node,
    listen: settings.listen,
    port: settings.port,
    socket: paths.gatewaySocket,
    relaySocket: paths.relaySocket,
    spool: paths.spool,
    webRoot: options.files.webRoot,
    ...options.dynamicSettings(),
  };
  sendToGateway(child, input);
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code) =>
      reject(
        new RyokanError('failed', msg`[node.gatewayEnded] the gateway exited with code ${String(code)}`),
      ),
    );
    if (!child.stdout) return;
    linesOf(child.stdout).on('data', (line: string) => {
      const gatewayMessage = parseGatewayMessage(line);
      if (gatewayMessage.unexpected)
        recordUnexpected(
          gatewayError(gatewayMessage.unexpected),
          `gateway: ${gatewayMessage.unexpected.where}`,
        );
      else if (gatewayMessage.listening) {
        child.removeAllListeners('exit');
        resolve(child);
      } else
        reject(listenError(settings, gatewayMessage.error ?? 'the gateway says nothing that can be read'));
    });
  });
}

const sendToGateway = (child: ChildProcess, line: GatewaySettings | GatewayDynamicSettings): void =>
  void child.stdin?.write(`${JSON.stringify(line)}\n`);

function parseGatewayMessage(line: string): GatewayMessage {
  try {
    return JSON.parse(line) as GatewayMessage;
  } catch {
    return {};
  }
}

/** Reconstructs an error reported by the gateway, including its original stack trace. */
function gatewayError({ message, stack }: NonNullable<GatewayMessage['unexpected']>): Error {
  return Object.assign(new Error(message), { stack: stack ?? message });
}

function listenError(settings: NodeSettings, code: string): RyokanError {
  const at = `${settings.listen}:${settings.port}`;
  if (code === 'EADDRINUSE')
    return new RyokanError(
      'state',
      msg`[node.portInUse] port ${at} is in use by another program; choose another one with --port`,
    );
  if (code === 'EACCES')
    return new RyokanError(
      'state',
      msg`[node.portNeedsRoot] port ${at} requires root privileges, which the gateway does not have; choose a port from 1024 on with --port`,
    );
  if (code === 'EADDRNOTAVAIL')
    return new RyokanError(
      'state',
      msg`[node.noSuchAddress] this machine does not have the address ${settings.listen}; choose another one with --listen`,
    );
  return new RyokanError('state', msg`[node.cannotListen] cannot listen on ${at}: ${code}`);
}
