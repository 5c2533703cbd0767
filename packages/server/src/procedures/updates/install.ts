/**
 * Installs updates. An interrupted dpkg leaves the machine half configured, so apt runs in its own session and
 * systemd scope and writes to files. It survives a restart of the daemon, a stop of the task and the worker's death.
 */

import { type FileHandle, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { run, withUmask } from '../../host/process/exec.ts';
import { launch } from '../../host/process/launch.ts';
import { readPidFile } from '../../host/process/pidfile.ts';
import { hasSystemd } from '../../host/process/systemd.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { hideCredentials } from '../../util/url-credentials.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { type AptServices, aptEnvironment, aptUmask, terminalLines, withAptLock } from './apt.ts';
import { assertKernelsFit, bootSpace, bootSpaceWarning } from './boot-space.ts';
import { machinePackages, type UpgradePlan, upgradeArgs } from './packages.ts';
import { bootProblem, type Machine, rebootReasons } from './reboot.ts';
import {
  areListsOutdated,
  listsFolder,
  listsOutdated,
  type RefreshState,
  readRefreshState,
} from './refresh.ts';

export interface InstallOptions {
  /** Digest of the plan that the user has seen. */
  readonly digest?: string | undefined;
  readonly 'allow-removals'?: boolean | undefined;
  readonly 'download-only'?: boolean | undefined;
}

/** Ryokan cannot work without these, also where it is not installed as a package that depends on them. */
const essentialPackages = /^(?:ryokan|nodejs|qemu-system-x86|qemu-utils|lxc|etcd-server|nftables)(?::|$)/;
const aptOptions = ['--yes', '-q', '-o', 'DPkg::Lock::Timeout=600'];
const keepConfigFiles = ['--force-confdef', '--force-confold'];

const pidPath = (paths: DataPaths): string => join(paths.run, 'apt.pid');

export const isInstalling = (paths: DataPaths): boolean => readPidFile(pidPath(paths)) !== undefined;

export const stillInstalling = (node: string): Text =>
  msg`[updates.alreadyInstalling] node '${node}' is already installing updates. Wait until that has finished`;

export function assertNotInstalling({ paths, settings }: AptServices): void {
  if (isInstalling(paths)) throw new RyokanError('locked', stillInstalling(settings.node));
}

/** Returns why updates that remove these packages must not be installed, or undefined if they may. */
export function removalRefusal(removals: readonly string[], isAllowed = false): Text | undefined {
  const essential = removals.filter((name) => essentialPackages.test(name));
  if (essential.length > 0)
    return msg`[updates.removesEssential] the updates would remove packages that Ryokan needs: ${essential.join(', ')}. Check the repositories`;
  if (removals.length === 0 || isAllowed) return undefined;
  return msg`[updates.removesPackages] the updates would remove these packages: ${removals.join(', ')}. To accept that, use the option allow-removals`;
}

export const updatesChanged = msg`[updates.changed] the available updates have changed since they were listed. Review them and try again`;

function assertPlanUnchanged(plan: UpgradePlan, digest: string): void {
  const isEmpty = plan.updates.length + plan.removals.length === 0;
  if (!isEmpty && digest !== plan.digest) throw new RyokanError('conflict', updatesChanged);
}

export function assertPlanAccepted(plan: UpgradePlan, options: InstallOptions): void {
  if (options.digest !== undefined) assertPlanUnchanged(plan, options.digest);
  const refusal = removalRefusal(plan.removals, options['allow-removals']);
  if (refusal) throw new RyokanError('state', refusal);
}

/** Returns the reasons why the node may not be up to date after the installation. */
export const planWarnings = (
  { held }: Pick<UpgradePlan, 'held'>,
  lists: RefreshState,
  folder = listsFolder,
): Text[] => [
  ...(areListsOutdated(lists, folder) ? [listsOutdated] : []),
  ...(held.length > 0 ? [keptBack(held)] : []),
];

/** The machine's package tools, which tests replace. */
export interface PackageTools {
  /** Returns whether dpkg was interrupted, as by a power failure. apt then refuses to work. */
  hasJournal(): boolean;
  replayJournal(): Promise<unknown>;
  simulateUpgrade(): Promise<UpgradePlan>;
  readonly machine?: Machine;
}

const toolsOf = (services: AptServices, task: TaskContext): PackageTools => ({
  hasJournal: () => readDirOrEmpty('/var/lib/dpkg/updates').some((name) => /^\d+$/.test(name)),
  replayJournal: () => runDetached(services, ['dpkg', ...keepConfigFiles, '--configure', '--pending'], task),
  simulateUpgrade: () => machinePackages.simulateUpgrade(),
});

/** Completes an interrupted installation. Returns the accepted plan, or undefined if the download must wait. */
async function prepareUpgrade(
  tools: PackageTools,
  options: InstallOptions,
  task: Pick<TaskContext, 'log' | 'warn'>,
): Promise<UpgradePlan | undefined> {
  const wasInterrupted = tools.hasJournal();
  if (wasInterrupted) {
    // The replay changes the plan, so the digest that the user has seen only applies before it.
    if (options.digest !== undefined) assertPlanUnchanged(await tools.simulateUpgrade(), options.digest);
    // The replay runs maintainer scripts, and a cluster update downloads before it moves the guests away.
    if (options['download-only']) {
      task.warn(
        msg`[updates.downloadDeferred] Nothing was downloaded, because an earlier installation was interrupted. The next installation completes it and downloads the updates`,
      );
      return undefined;
    }
    await tools.replayJournal();
  }
  const plan = await tools.simulateUpgrade();
  assertPlanAccepted(plan, wasInterrupted ? { ...options, digest: undefined } : options);
  return plan;
}

export function installUpdates(
  services: AptServices,
  options: InstallOptions,
  task: TaskContext,
  tools = toolsOf(services, task),
): Promise<void> {
  return withAptLock(services, task.signal, async () => {
    assertNotInstalling(services);
    const plan = await prepareUpgrade(tools, options, task);
    if (!plan) return;
    for (const text of planWarnings(plan, readRefreshState(services.paths))) task.warn(text);
    if (plan.updates.length + plan.removals.length + plan.broken.length === 0) {
      task.log(msg`[updates.nothingToInstall] There are no updates to install`);
      // An interrupted installation may have left a new kernel.
      return adviseOnReboot(task, tools.machine);
    }
    // A cluster update downloads first, so it learns of a full /boot before it moves any guest.
    const space = bootSpace(tools.machine?.root);
    assertKernelsFit(plan.updates, space);
    const shortage = bootSpaceWarning(space);
    if (shortage) task.warn(shortage);
    await run('apt-get', [...aptOptions, '--download-only', ...upgradeArgs], {
      env: aptEnvironment(services),
      umask: aptUmask,
      signal: task.signal,
      onLine: (line) => task.log(hideCredentials(line)),
    });
    if (options['download-only']) return;
    // Another apt may have refreshed the lists during the download.
    assertPlanAccepted(await tools.simulateUpgrade(), { ...options, digest: plan.digest });
    task.signal.throwIfAborted();
    await upgrade(services, plan, task);
  });
}

function aptCommand(task: TaskContext): string[] {
  const settings = [
    ...keepConfigFiles.map((option) => `Dpkg::Options::=${option}`),
    'APT::Status-Fd=3',
    `APT::History::Comment=Ryokan: ${task.user}`,
  ];
  return ['apt-get', ...aptOptions, ...settings.flatMap((setting) => ['-o', setting])];
}

async function upgrade(services: AptServices, plan: UpgradePlan, task: TaskContext): Promise<void> {
  task.log(msg`[updates.installing] Installing the updates. This continues even if the task is stopped`);
  const command = aptCommand(task);
  if (plan.removals.length === 0) command.push('--no-remove');
  const hasSucceeded = await runDetached(services, [...command, ...upgradeArgs], task);
  const { broken } = await machinePackages.refreshPlan(services.paths).catch(() => ({ broken: [] }));
  if (broken.length > 0) throw new RyokanError('failed', brokenPackages(broken));
  if (!hasSucceeded)
    throw new RyokanError(
      'failed',
      msg`[updates.installFailed] apt failed to install the updates. See the task log`,
    );
  adviseOnReboot(task);
}

/** Installs missing packages, without upgrading them or removing others. The caller must hold the apt lock. */
export async function installPackages(services: AptServices, names: readonly string[], task: TaskContext) {
  const tools = toolsOf(services, task);
  if (tools.hasJournal()) await tools.replayJournal();
  const args = ['install', '--no-install-recommends', '--no-upgrade', '--no-remove', ...names];
  if (await runDetached(services, [...aptCommand(task), ...args], task)) return;
  throw new RyokanError(
    'failed',
    msg`[updates.packagesFailed] apt failed to install ${names.join(', ')}. See the task log`,
  );
}

/** apt can succeed although the new kernel cannot boot, or lacks the module of a storage. */
export function adviseOnReboot(task: Pick<TaskContext, 'log' | 'warn'>, machine?: Machine): void {
  const problem = bootProblem(machine);
  if (problem) task.warn(problem);
  else if (rebootReasons(machine))
    task.log(msg`[updates.rebootToFinish] Reboot the node to complete the update`);
}

export const brokenPackages = (names: readonly string[]): Text =>
  msg`[updates.broken] the installation of these packages is incomplete: ${names.join(', ')}. Fix the cause shown in the log and install the updates again`;

export const bootPartitionsOutdated = msg`[updates.bootPartitionsOutdated] The boot loader was not updated on every EFI system partition, so the node may not boot if a disk fails. Run 'ryokan-update-boot-partitions' to see why`;

/** The installer's hook 80ryokan-boot-partitions does not fail apt, and prints this line instead. */
const bootPartitionsMarker = 'ryokan-update-boot-partitions failed';

export function logAptLine(task: Pick<TaskContext, 'log' | 'warn'>, line: string): void {
  if (line === bootPartitionsMarker) task.warn(bootPartitionsOutdated);
  else task.log(hideCredentials(line));
}

/** Runs a command that must not be interrupted and copies its output to the task log. Resolves to its success. */
export async function runDetached(
  services: AptServices,
  command: readonly string[],
  task: TaskContext,
): Promise<boolean> {
  const { paths } = services;
  const output = await OutputFile.create(join(paths.log, 'apt.log'));
  const status = await OutputFile.create(join(paths.run, 'apt.status'));
  try {
    const scope = ['systemd-run', '--scope', '--quiet', '--collect', '--description=Ryokan installs updates'];
    const [program = '', ...args] = [...(hasSystemd() ? scope : []), ...command];
    const apt = withUmask(aptUmask, () =>
      launch(program, args, {
        env: aptEnvironment(services),
        pidFile: pidPath(paths),
        stdout: output.fd,
        stderr: output.fd,
        files: [status.fd],
      }),
    );
    await apt.spawned;
    const copyOutput = async () => {
      const hasExited = apt.hasExited();
      for (const line of await output.newLines()) logAptLine(task, line);
      // Example: pmstatus:libc6:amd64:42.8571:Unpacking libc6 (amd64)
      const [, percent, note] =
        /^pmstatus:.+?:([\d.]+):(.*)/.exec((await status.newLines()).at(-1) ?? '') ?? [];
      if (percent) task.progress(Number(percent) / 100, note);
      return hasExited;
    };
    await waitUntil(copyOutput, { intervalMs: 250 });
    return apt.child.exitCode === 0;
  } finally {
    await output.close();
    await status.close();
  }
}

/** A file that another process appends to. */
class OutputFile {
  private position = 0;

  private constructor(private readonly handle: FileHandle) {}

  static async create(path: string): Promise<OutputFile> {
    // A daemon that a maintainer script has started may still have the previous file open.
    await rm(path, { force: true });
    return new OutputFile(await open(path, 'a+', 0o600));
  }

  get fd(): number {
    return this.handle.fd;
  }

  /** Returns the complete lines that were added since the last call. */
  async newLines(): Promise<string[]> {
    const buffer = Buffer.alloc((await this.handle.stat()).size - this.position);
    await this.handle.read(buffer, 0, buffer.length, this.position);
    const length = buffer.lastIndexOf('\n') + 1;
    this.position += length;
    return terminalLines(buffer.toString('utf8', 0, length)).filter(Boolean);
  }

  close(): Promise<void> {
    return this.handle.close();
  }
}

export const keptBack = (packages: readonly string[]) =>
  msg`[updates.keptBack] These packages are not updated, because they are on hold or pinned, or their dependencies cannot be met: ${packages.join(', ')}`;
