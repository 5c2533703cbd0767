/**
 * Implements `ryokan up`, which sets up the data directory and starts the node. All preconditions are
 * checked before anything is changed, and changes are rolled back if a later step fails.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { recoveryKeyHint } from '@ryokan/server/backup/keep/node-config/recovery-key.ts';
import { assertConfigDbIntact } from '@ryokan/server/config-store/backup-files.ts';
import { makeDataFolders, removeFolders } from '@ryokan/server/host/data-folder.ts';
import { ensureDir, isNoSpace, readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { installedPath } from '@ryokan/server/host/install-layout.ts';
import { ownsMachine } from '@ryokan/server/host/node-settings.ts';
import type { DataPaths } from '@ryokan/server/host/paths.ts';
import { claimPidFile, releasePidFile, transferPidFile } from '@ryokan/server/host/process/pidfile.ts';
import { ensureSystemUsers, gatewayUser, guestUser, requireUser } from '@ryokan/server/host/process/users.ts';
import { createNatBridge, natBridge, removeNatBridge } from '@ryokan/server/network/nat-bridge.ts';
import { alertsHint } from '@ryokan/server/notifications/alerts/hint.ts';
import { linkCommands } from '../command-links.ts';
import { startDetached } from '../detached.ts';
import { leaveLoginSession } from '../login-session.ts';
import { serviceOf } from '../node-service.ts';
import {
  daemonPidFile,
  decideSettings,
  type NodeSettings,
  pathsOf,
  type Ready,
  runningDaemon,
  storedSettings,
  storeSettings,
} from '../node-settings.ts';
import { pinInstalledBuild } from '../pinned-build.ts';
import {
  checkDataFolder,
  checkListen,
  checkNodeProgram,
  checkNotRunning,
  checkSpace,
} from '../preconditions.ts';
import { needsShutdownUnit, startShutdownUnit } from '../shutdown-unit.ts';
import { note, Problem, parseOptions, printLine } from '../terminal.ts';

const bridgeName = 'vmbr0';

export function upOptions(args: readonly string[]) {
  return parseOptions(args, {
    data: { type: 'string' },
    listen: { type: 'string' },
    port: { type: 'string' },
    node: { type: 'string' },
    'config-folder': { type: 'string' },
    watchdog: { type: 'string' },
    detach: { type: 'boolean' },
    demo: { type: 'boolean' },
    'with-nat-bridge': { type: 'boolean' },
  }).values;
}

/** Rollback steps, which run in reverse order if a later step fails. */
type Undos = Array<() => Promise<void>>;

/**
 * Throws if the node cannot start with these arguments. Otherwise returns what `up` needs to start it.
 * `replaced` lists the nodes whose daemons the caller will stop first.
 */
export async function checkUp(args: readonly string[], replaced: readonly DataPaths[] = []) {
  const options = upOptions(args);
  const paths = pathsOf(options.data);
  checkNodeProgram();
  checkDataFolder(paths);
  if (!replaced.some(({ root }) => root === paths.root)) checkNotRunning(paths);
  const { 'config-folder': configFolder, watchdog } = options;
  const settings = {
    ...decideSettings(options, storedSettings(paths)),
    ...(configFolder === undefined ? {} : { configFolder: configFolder && resolve(configFolder) }),
    ...(watchdog === undefined ? {} : { watchdog }),
  };
  assertConfigDbIntact(paths);
  // A running node holds its own port. Port 0 then checks the address alone.
  const holdsPort = replaced.some(
    (node) => runningDaemon(node) && storedSettings(node)?.port === settings.port,
  );
  await checkListen(settings.listen, holdsPort ? 0 : settings.port);
  const spaceWarning = await checkSpace(paths);
  return { options, paths, settings, spaceWarning };
}

type Plan = Awaited<ReturnType<typeof checkUp>>;

/** Returns the node to which `up --demo` only adds the demo, because it is running already. */
export function runningDemoNode(args: readonly string[]): DataPaths | undefined {
  const { demo, data } = upOptions(args);
  const paths = pathsOf(data);
  return demo && runningDaemon(paths) ? paths : undefined;
}

export async function up(args: string[]): Promise<number> {
  const running = runningDemoNode(args);
  if (running) {
    note(`the node on ${running.root} is already running, and keeps its settings`);
    return runDemo(running);
  }
  const plan = await checkUp(args);
  const service = serviceOf(plan.paths);
  await service?.ensureGuestsUnit();
  const isWithoutService = !service && needsShutdownUnit(plan.paths, plan.settings);
  if (isWithoutService) {
    await startShutdownUnit(plan.paths);
    const data = ownsMachine(plan.paths) ? '' : ` --data ${plan.paths.root}`;
    note(`the node does not start at boot; 'ryokan install-service${data}' sets that up`);
  }
  // Without --detach, the shell of bin/ryokan.sh becomes the daemon.
  const shell = plan.options.detach ? [] : [Number(process.env.RYOKAN_PID)];
  if (service || isWithoutService || ownsMachine(plan.paths)) leaveLoginSession([process.pid, ...shell]);
  // Tests and labs start many nodes, and must not write outside their data folders.
  const inPlace = async () => dirname(installedPath('daemon.js'));
  const code = await startNode(plan, ownsMachine(plan.paths) ? pinInstalledBuild : inPlace);
  if (code !== 0 || !plan.options.demo) return code;
  if (plan.options.detach) return runDemo(plan.paths);
  // This process must exit first, because its shell then becomes the daemon.
  spawnDemo(plan.paths).unref();
  return 0;
}

const spawnDemo = (paths: DataPaths): ChildProcess =>
  spawn(process.execPath, [installedPath('demo.js'), paths.root], {
    stdio: ['ignore', 'inherit', 'inherit'],
  });

async function runDemo(paths: DataPaths): Promise<number> {
  const [code] = await once(spawnDemo(paths), 'exit');
  return typeof code === 'number' ? code : 1;
}

/** Sets up and starts the node. `buildFolder` returns the folder with the daemon. Returns the exit code. */
export async function startNode(plan: Plan, buildFolder: () => Promise<string>): Promise<number> {
  const undos: Undos = [];
  await claim(plan.paths, undos).catch((error: unknown) => {
    if (!isNoSpace(error)) throw error;
    throw new Problem(
      `the node cannot start, because the file system of ${plan.paths.root} is full; free some space, for example with 'apt-get clean', then start the node again`,
    );
  });
  return withRollback(undos, async () => {
    await setUp(plan, undos);
    if (plan.options['with-nat-bridge']) await ensureBridge(plan.paths, undos);
    const program = join(await buildFolder(), 'daemon.js');
    return (await start(program, plan.paths, plan.options.detach === true)) ? 0 : 1;
  });
}

/** Sets up the node, except for its bridge. A running node uses the new settings from its next start. */
export function setUpNode(plan: Plan): Promise<void> {
  const undos: Undos = [];
  return withRollback(undos, () => setUp(plan, undos));
}

async function setUp({ paths, settings, spaceWarning }: Plan, undos: Undos): Promise<void> {
  if (spaceWarning) note(`warning: ${spaceWarning}`);
  await prepare(paths, settings, undos);
  linkCommands(paths);
}

async function withRollback<T>(undos: Undos, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    for (const undo of undos.reverse()) {
      await undo().catch((problem: unknown) => note(`could not take back a step: ${messageOf(problem)}`));
    }
    throw error;
  }
}

/**
 * Creates DATA/run and claims the PID file there, which prevents a second node from using the same data
 * directory. If two nodes start at once, one of them fails here. At this point it has not registered any
 * rollback step that could harm the other node.
 */
async function claim(paths: DataPaths, undos: Undos): Promise<void> {
  const created = [
    await ensureDir(paths.root, { mode: 0o711 }),
    await ensureDir(paths.run, { mode: 0o711 }),
  ].filter((path) => path !== undefined);
  const holder = claimPidFile(daemonPidFile(paths));
  if (holder) throw new Problem(`a node is already running on ${paths.root} (pid ${holder.pid})`);
  undos.push(
    () => removeFolders(created),
    async () => releasePidFile(daemonPidFile(paths)),
  );
}

async function prepare(paths: DataPaths, settings: NodeSettings, undos: Undos): Promise<void> {
  for (const line of await ensureSystemUsers()) note(line);
  const users = { gateway: requireUser(gatewayUser), guest: requireUser(guestUser) };
  const created = await makeDataFolders(paths.root, users);
  undos.push(() => removeFolders(created));
  const written = await storeSettings(paths, settings);
  if (!written) return;
  undos.push(() =>
    written.former === undefined
      ? rm(paths.nodeJson, { force: true })
      : writeFileAtomic(paths.nodeJson, written.former),
  );
}

/** Creates or repairs the NAT bridge. The daemon must be stopped, because it repairs the bridge too. */
export async function ensureBridge(paths: DataPaths, undos: Undos = []): Promise<void> {
  const stored = natBridge({ paths });
  try {
    const { bridge, warnings } = await createNatBridge({ paths }, { name: stored?.name ?? bridgeName });
    // A bridge that was only restored, as after a reboot, must survive a failed start.
    if (!stored) undos.push(() => removeNatBridge({ paths }));
    note(`NAT bridge ${bridge.name}: guests get addresses of ${bridge.address}/${bridge.prefix} by DHCP`);
    for (const warning of warnings) note(`warning: ${warning}`);
  } catch (error) {
    if (!(error instanceof RyokanError) || error.code !== 'exists') throw error;
    note(`${error.message}; guests can use it, no NAT bridge is made`);
  }
}

/**
 * Starts the daemon. In foreground mode, returns control to bin/ryokan.sh, which then execs the daemon.
 * Returns false if the daemon is running but not ready yet.
 */
async function start(program: string, paths: DataPaths, detach: boolean): Promise<boolean> {
  await rm(paths.ready, { force: true });
  const handOverPidFile = (pid: number) => transferPidFile(daemonPidFile(paths), pid);
  if (!detach) {
    handOverPidFile(Number(process.env.RYOKAN_PID));
    writeSync(3, `${program}\n${paths.root}`);
    return true;
  }
  const ready = await startDetached(program, paths, handOverPidFile);
  if (!ready) {
    note(`it goes on starting; 'ryokan status --data ${paths.root}' says when it is ready`);
    return false;
  }
  printLoginHelp(paths, ready);
  return true;
}

export function printLoginHelp(paths: DataPaths, ready: Ready): void {
  printLine(`URL:      ${ready.url}`);
  printLine('User:     admin@pve (or root@pam with the password of root on this machine)');
  const hasInitialPassword = readTextIfPresent(paths.initialPassword) !== undefined;
  printLine(
    hasInitialPassword ? `Password: in the file ${paths.initialPassword}` : 'Password: the one you have set',
  );
  if (!hasInitialPassword) return;
  if (!ready.isRecoveryKeyClaimed) printLine(recoveryKeyHint);
  printLine(alertsHint);
}
