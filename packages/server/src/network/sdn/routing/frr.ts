/**
 * Runs the node's own instance of FRR, which outlives the Ryokan daemon. It never writes to /etc/frr, so the
 * administrator's files stay intact and a reboot discards a configuration that was only on trial.
 */
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, realpathSync, rmSync } from 'node:fs';
import { readlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { ensureDir, makePublicFolders, readTextIfPresent } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { type RunResult, run } from '../../../host/process/exec.ts';
import { launch } from '../../../host/process/launch.ts';
import { readPidFile } from '../../../host/process/pidfile.ts';
import { commandLine } from '../../../host/process/procfs.ts';
import { killAndWait, signalProcess, waitForExit } from '../../../host/process/terminate.ts';
import { findUser } from '../../../host/process/users.ts';
import { withoutPasswords } from './frr-config.ts';

const programFolder = '/usr/lib/frr';
const reloadScript = join(programFolder, 'frr-reload.py');
const responseTimeoutMs = 120_000;
const probeTimeoutMs = 10_000;
const exitTimeoutMs = 10_000;

/** The daemons in starting order, with the lines that need them. FRR 8 has no mgmtd. */
const daemons: Readonly<Record<string, RegExp>> = {
  mgmtd: /^/,
  zebra: /^/,
  staticd: /^ *ip(v6)? route /m,
  bfdd: /\bbfd\b/,
  bgpd: /^router bgp /m,
  ospfd: /^router ospf\b/m,
  ospf6d: /^router ospf6/m,
  isisd: /^router isis /m,
  fabricd: /^router openfabric /m,
};

export const isFrrInstalled = (): boolean =>
  existsSync(reloadScript) && existsSync(join(programFolder, 'zebra'));

export class Frr {
  /** FRR's path space, as in `vtysh -N ryokan`. */
  private readonly name: string;
  /** Writable by the user `frr`, unlike `folder`. */
  private readonly sockets: string;
  private readonly folder: string;

  constructor(private readonly paths: DataPaths) {
    const hash = createHash('sha256').update(paths.root).digest('hex').slice(0, 12);
    this.name = paths.root === '/var/lib/ryokan' ? 'ryokan' : `ryokan-${hash}`;
    this.sockets = join('/run/frr', this.name);
    this.folder = join(paths.run, 'frr');
  }

  /** Starts missing daemons and loads the configuration. Runs no program if nothing has changed. */
  async sync(config: string): Promise<void> {
    const wanted = Object.keys(daemons).filter(
      (name) => daemons[name]?.test(config) && existsSync(join(programFolder, name)),
    );
    const missing = wanted.filter((name) => !readPidFile(this.pidFile(name)));
    const loadedFile = join(this.folder, 'loaded.conf');
    if (missing.length === 0 && readTextIfPresent(loadedFile) === config) return;
    await this.assertUsable(config);
    const wasInterrupted = !existsSync(loadedFile);
    rmSync(loadedFile, { force: true });
    await ensureDir(this.folder, { mode: 0o700 });
    await writeFile(join(this.folder, 'vtysh.conf'), 'service integrated-vtysh-config\n');
    await this.stopDaemons(wanted);
    for (const name of missing) await this.start(name);
    const file = await this.writeConfig(config);
    if (missing.length < wanted.length) await this.reload(file);
    // A reload does not send a new daemon the route maps that the others already have.
    if (missing.length > 0 || wasInterrupted) assertAccepted(await this.vtysh(['-f', file], rejectionCodes));
    await writeFile(loadedFile, config);
  }

  async stop(): Promise<void> {
    if (!existsSync(this.folder)) return;
    await this.stopDaemons([]);
    for (const path of [this.sockets, this.folder]) rmSync(path, { recursive: true, force: true });
  }

  /** Throws if `sync` could not use the configuration. Changes nothing. */
  async assertUsable(config: string): Promise<void> {
    if (!isFrrInstalled())
      throw new RyokanError(
        'state',
        msg`[sdnRouting.frrMissing] controllers and fabrics need FRR. Install the packages 'frr' and 'frr-pythontools', then run 'systemctl disable --now frr'`,
      );
    if (!readPidFile(this.pidFile('zebra')) && (await isSystemFrrRunning()))
      throw new RyokanError(
        'state',
        msg`[sdnRouting.frrRunning] FRR already runs on this node, and two instances would remove each other's routes. Move your own settings to /etc/frr/frr.conf.local, then run 'systemctl disable --now frr'`,
      );
    const file = join(this.paths.run, `frr-check-${randomUUID()}.conf`);
    try {
      await writeFile(file, config, { mode: 0o600 });
      assertAccepted(await run('vtysh', ['--dryrun', '-f', file], { okCodes: rejectionCodes }));
    } finally {
      rmSync(file, { force: true });
    }
  }

  /** Returns the output of a `show` command. */
  async show(subject: string): Promise<string> {
    if (!readPidFile(this.pidFile('zebra')))
      throw new RyokanError(
        'state',
        msg`[sdnRouting.frrStopped] FRR is not running on this node. Apply the SDN configuration, and check the node's health`,
      );
    return (await this.vtysh(['--command', `show ${subject}`])).stdout;
  }

  /** Returns the daemons that run but do not respond. They may only be busy, and a restart would drop their routes. */
  async unresponsiveDaemons(): Promise<{ name: string; pid: number }[]> {
    const probes = Object.keys(daemons).map(async (name) => {
      const running = readPidFile(this.pidFile(name));
      if (!running) return [];
      return this.vtysh(['--daemon', name, '--command', 'show version'], [0], probeTimeoutMs).then(
        () => [],
        () => [{ name, pid: running.pid }],
      );
    });
    return (await Promise.all(probes)).flat();
  }

  private pidFile(daemon: string): string {
    return join(this.folder, `${daemon}.pid`);
  }

  private vtysh(args: readonly string[], okCodes = [0], timeout = responseTimeoutMs): Promise<RunResult> {
    return run('vtysh', ['--vty_socket', this.sockets, '--config_dir', this.folder, ...args], {
      okCodes,
      timeout,
    });
  }

  private async writeConfig(config: string): Promise<string> {
    // FRR lists these settings of the host as its own. A reload without them would enable forwarding on all interfaces.
    const host = (await this.show('running-config')).match(
      /^((no )?ip(v6)? forwarding|(host|domain)name .*)\n/gm,
    );
    const file = join(realpathSync(this.folder), 'frr.conf');
    await writeFile(file, `${host?.join('') ?? ''}${config}`);
    return file;
  }

  private async reload(file: string): Promise<void> {
    // The script saves the configuration to /etc/frr unless the real path of the file is CONFDIR/frr.conf.
    const folders = ['--confdir', dirname(file), '--rundir', this.folder, '--vty_socket', this.sockets];
    const args = ['--reload', '--stdout', '--log-level', 'warning', ...folders, file];
    const attempt = () => run(reloadScript, args, { okCodes: [0, 1], timeout: responseTimeoutMs });
    // The script also fails if a line has vanished together with one that it removed earlier.
    if ((await attempt()).code !== 0) assertAccepted(await attempt());
  }

  private async start(daemon: string): Promise<void> {
    const owner = findUser('frr');
    await makePublicFolders(this.sockets);
    await ensureDir(this.sockets, owner ? { owner } : {});
    const socket = join(this.sockets, `${daemon}.vty`);
    rmSync(socket, { force: true });
    const log = join(this.paths.log, 'frr.log');
    // Port 0 disables the unauthenticated console. Zebra's netlink buffer has the size that Debian gives it.
    const args = [
      '-N',
      this.name,
      '-F',
      'datacenter',
      '-P',
      '0',
      '--log',
      'stdout',
      '--log-level',
      'warnings',
    ];
    if (daemon === 'zebra') args.push('-s', '90000000');
    const started = launch(join(programFolder, daemon), args, { log, pidFile: this.pidFile(daemon) });
    if (!(await started.waitUntilReady(() => existsSync(socket), { timeoutMs: responseTimeoutMs })))
      throw new RyokanError(
        'failed',
        msg`[sdnRouting.notStarted] the FRR service '${daemon}' did not start. See ${log}`,
      );
  }

  private async stopDaemons(except: readonly string[]): Promise<void> {
    for (const daemon of Object.keys(daemons).reverse()) {
      const running = readPidFile(this.pidFile(daemon));
      if (!running || except.includes(daemon)) continue;
      signalProcess(running, 'SIGTERM');
      if (!(await waitForExit(running, exitTimeoutMs))) await killAndWait(running, exitTimeoutMs);
    }
  }
}

/** Success, and the exit codes with which vtysh reports a line as unknown, ambiguous, incomplete or failed. */
const rejectionCodes = [0, 1, 2, 3, 4, 13];

function assertAccepted({ code, stdout, stderr }: RunResult): void {
  if (code === 0) return;
  const output = withoutPasswords(stdout + stderr);
  throw new RyokanError(
    'failed',
    msg`[sdnRouting.rejected] FRR did not accept the routing configuration. Correct this setting: ${output.trim().slice(-1000)}`,
  );
}

async function isSystemFrrRunning(): Promise<boolean> {
  const pid = Number.parseInt(readTextIfPresent('/run/frr/zebra.pid') ?? '', 10);
  if (!commandLine(pid)[0]?.endsWith('zebra')) return false;
  return (await readlink(`/proc/${pid}/ns/net`)) === (await readlink('/proc/self/ns/net'));
}
