/**
 * Starts a container: mounts its volumes in a private namespace, runs the setup in its root file system, and
 * launches LXC in that namespace.
 */

import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { logSize } from '../../../host/process/log-rotation.ts';
import { claimPidFile } from '../../../host/process/pidfile.ts';
import { guestLockName } from '../../../tasks/locks.ts';
import { assertNotStandby } from '../../core/config/standby-mark.ts';
import { assertNoUnfinishedRestore } from '../../core/config/unfinished-restore.ts';
import { assertNoBaseVolume } from '../../core/copy/base-volume.ts';
import type { StartOptions } from '../../core/driver.ts';
import type { GuestLock } from '../../core/guest-lock.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { assertGuestUnlocked, readGuest } from '../../core/guest-store.ts';
import {
  containerStartGroup,
  fenceBeforeStart,
  guardedStart,
  haGuests,
  removeStartGroup,
} from '../../core/ha-start.ts';
import { postStart, preStart, scheduleStopHook } from '../../core/hookscript.ts';
import { handleGuestExit } from '../../core/on-exit.ts';
import { removeDroppedVolumes } from '../../core/owned-volumes.ts';
import { reserveStart } from '../../core/quota/reserve.ts';
import { claimForStart, storeForStart } from '../../core/start-without-quorum.ts';
import { type PreparedProgram, prepareProgram } from '../application/launcher.ts';
import { containerCgroup } from '../cgroup.ts';
import { describeIgnoredContainerMembers, featuresOf, type LxcConfig, requireLxcConfig } from '../config.ts';
import { applyPending, droppedVolumes, referencesVolume } from '../config-change.ts';
import { containerConfigRules } from '../config-rules.ts';
import { startDhcpClients } from '../dhcp-client.ts';
import type { LxcHost } from '../host-input.ts';
import { allowIds, assertIdmapValid, idRanges } from '../ids.ts';
import { lxcText } from '../lxc-config.ts';
import { holdLxcfs } from '../lxcfs.ts';
import { loadContainerFirewall } from '../net-device.ts';
import { lxcRunPaths } from '../run-paths.ts';
import { MountNamespace } from '../volumes/mount-namespace.ts';
import { protectedVolumes, recordRecoveryDelay, recoverProtectedVolumes } from '../volumes/recovery-delay.ts';
import { containerVolumes } from '../volumes/task-mount.ts';
import { hasInitStarted, hasLeftovers, isRunning, lxcLogErrors } from './process.ts';
import { runContainerSetup } from './run-setup.ts';
import { containerRuntime } from './runtime.ts';
import { type ContainerStart, mountRoot, prepareLxcHost } from './start-host.ts';

/** Starts the container. Rejects if it is already running. */
export async function startContainer(
  services: GuestServices,
  { vmid }: GuestLock,
  options: StartOptions,
  context: ChangeContext,
): Promise<void> {
  assertContainerStartable(services, vmid, options.skiplock === true);
  await claimForStart(services, containerConfigRules, vmid, options.withoutQuorum === true);
  if (!options.skiplock) await reserveStart(services, vmid);
  await services.beforeStart(vmid, context);
  const config = await configForStart(services, vmid, options, context);
  // Clean up after an earlier run that ended while the machine or the daemon was down.
  if (hasLeftovers(services.paths, vmid)) await handleGuestExit(services, containerRuntime, vmid, context);
  // LXC refuses to reuse a cgroup, and the cleanup leaves one behind if its last process exits late.
  await containerCgroup(vmid, services.settings.controlGroup).remove();
  await preStart(services, vmid, context);
  context.undo('lxc.clean-up', { vmid });
  assertIdmapValid(config, vmid);
  const ids = idRanges(config);
  allowIds(ids);
  using _lxcfs = await holdLxcfs(services);
  const run = lxcRunPaths(services.paths, vmid);
  mkdirSync(run.folder, { recursive: true, mode: 0o700 });
  await fenceBeforeStart(services, containerConfigRules, vmid, options);
  const groups = haGuests(services.store).has(vmid) ? containerStartGroup(services, vmid) : [];
  const guard = await guardedStart(services, containerConfigRules, vmid, groups);
  const command = lxcCommand(services, vmid, config);
  const namespace = await MountNamespace.open(command, services.paths.lxcRun, guard.prefix);
  let afterStart: PreparedProgram['afterStart'];
  try {
    await guard.renewClaim?.();
    const start: ContainerStart = { services, vmid, config, ids, namespace };
    const { properties } = readGuest(services.store, 'lxc', services.settings.node, vmid).file;
    const volumes = await protectedVolumes(services, containerVolumes(properties));
    recordRecoveryDelay(services.paths, vmid, volumes);
    await recoverProtectedVolumes(services, namespace, volumes, context);
    const root = await mountRoot(start);
    await runContainerSetup({ vmid, root, ids, config, log: (line) => context.log(line) });
    await loadContainerFirewall(services, vmid, config);
    const host = await prepareLxcHost(start);
    for (const note of notes(config, host)) context.log(note);
    const program = await prepareProgram(start, root);
    const mounts = [...host.mounts, ...program.mounts];
    writeFileSync(run.config, lxcText(program.config, { ...host, mounts }), { mode: 0o600 });
    await scheduleStopHook(services, containerRuntime, vmid);
    await runLxc(services, vmid, namespace, context, program.afterStart !== undefined);
    // lxc-attach reads these lines, so that `pct exec` has the program's variables, as `docker exec` does.
    for (const variable of program.attachVariables ?? [])
      appendFileSync(run.config, `lxc.environment = ${variable}\n`);
    startDhcpClients(services, vmid, program.config, context);
    afterStart = program.afterStart;
  } finally {
    namespace.close();
    removeStartGroup(groups);
  }
  await afterStart?.(context);
  await postStart(services, vmid, context);
}

/** Throws if the container cannot be started. Runs before the task is created. */
export function assertContainerStartable(services: GuestServices, vmid: number, skiplock: boolean): void {
  const { file } = readGuest(services.store, 'lxc', services.settings.node, vmid);
  if (file.properties.template === '1') {
    throw new RyokanError(
      'state',
      msg`[lxc.startTemplate] you can't start a CT if it's a template. Clone CT ${vmid} and start the clone`,
    );
  }
  assertNoBaseVolume(containerConfigRules, vmid, file.properties);
  assertIdmapValid(file.properties, vmid);
  assertNotStandby(services.store, vmid, 'CT');
  assertNoUnfinishedRestore(file.properties, 'CT');
  if (!skiplock) assertGuestUnlocked(file.properties, 'lxc');
  if (isRunning(services.paths, vmid) && !isBeingStopped(services, vmid))
    throw new RyokanError('state', msg`[lxc.alreadyRunning] CT ${vmid} already running`);
}

/**
 * Returns whether a stop or shutdown task holds the container's lock. A start then waits for that task
 * instead of failing.
 */
function isBeingStopped(services: GuestServices, vmid: number): boolean {
  return /:vz(?:stop|shutdown):/.test(services.locks.holder(guestLockName('lxc', vmid)) ?? '');
}

/** Applies and stores the pending changes, and returns the resulting config. */
export async function configForStart(
  services: GuestServices,
  vmid: number,
  options: StartOptions,
  context: ChangeContext,
): Promise<LxcConfig> {
  const { store, settings } = services;
  const stored = readGuest(store, 'lxc', settings.node, vmid);
  const guest = await storeForStart(services, stored, applyPending(stored.file, undefined, vmid), (line) =>
    context.warn(line),
  );
  const dropped = droppedVolumes(stored.file.properties, guest.file.properties);
  await removeDroppedVolumes(
    services,
    vmid,
    dropped.filter((volid) => !referencesVolume(guest.file, volid)),
    context,
  );
  const config = requireLxcConfig(guest.file.properties, vmid);
  return options.debug ? { ...config, debug: true } : config;
}

/** Returns task log messages about unavailable features and security caveats. */
function notes(config: LxcConfig, host: LxcHost): AnyText[] {
  return [
    ...describeIgnoredContainerMembers(config),
    ...(host.ids.length > 0
      ? []
      : [
          msg`[lxc.isPrivileged] the container is privileged: root in the container is also root on this node`,
        ]),
    ...(host.apparmor
      ? []
      : [
          msg`[lxc.noAppArmor] the kernel of this node has no AppArmor: the container runs without a profile`,
        ]),
    ...(host.lxcfs.length > 0
      ? []
      : [
          msg`[lxc.noLxcfs] lxcfs is not running: free and uptime in the container show the values of the node (apt install lxcfs; systemctl start lxcfs)`,
        ]),
    ...(featuresOf(config).mknod
      ? [msg`[lxc.noMknod] features: mknod is not supported; pass devices through with dev0, dev1, …`]
      : []),
    ...(host.countsSwap
      ? []
      : [
          msg`[lxc.noSwapLimit] swap: the kernel of this node does not account for swap; the limit has no effect`,
        ]),
  ];
}

/**
 * Returns the lxc-start command line. It daemonizes, and exits once the container's init is running or the
 * start has failed.
 */
function lxcCommand(services: GuestServices, vmid: number, config: LxcConfig): string[] {
  const run = lxcRunPaths(services.paths, vmid);
  return [
    ...['lxc-start', '--name', String(vmid), '--lxcpath', services.paths.lxcRun, '--rcfile', run.config],
    ...['--daemon', '--pidfile', run.monitorPid],
    // `initFailure` needs the level INFO.
    ...['--logfile', run.log, '--logpriority', config.debug ? 'TRACE' : 'INFO'],
  ];
}

/** With `isWatched`, the caller reports a container that exits at once. */
async function runLxc(
  services: GuestServices,
  vmid: number,
  namespace: MountNamespace,
  context: ChangeContext,
  isWatched: boolean,
): Promise<void> {
  const run = lxcRunPaths(services.paths, vmid);
  const logStart = logSize(run.log);
  const { code, words } = await namespace.runCommand(context.signal);
  const pid = Number(readTextIfPresent(run.monitorPid)?.trim());
  // lxc-start can fail because the program has already exited, and the pid file is then gone too.
  const hasRun = () => isWatched && hasInitStarted(services.paths, vmid, logStart);
  if (code !== 0 || !(pid > 0)) {
    if (hasRun()) return;
    const reason = lxcLogErrors(services.paths, vmid, logStart) || words.trim().split('\n')[0];
    const text = /Failed to run .*hook/.test(reason ?? '')
      ? msg`[lxc.hookFailed] start failed: ${reason ?? ''}. lxc.hook.* commands get the arguments 'VMID lxc HOOK', as in Proxmox VE. If the command does not accept them, add the line 'lxc.hook.version: 1' with 'pct edit ${vmid}'`
      : msg`[lxc.startFailed] start failed: ${reason || `lxc-start exited with code ${code}`}`;
    throw new RyokanError('failed', text, { context: { vmid } });
  }
  try {
    claimPidFile(run.pid, pid);
  } catch (cause) {
    if (hasRun()) return;
    const reason = lxcLogErrors(services.paths, vmid, logStart);
    throw new RyokanError(
      'failed',
      msg`[lxc.exitedAtStart] the container exited right after its start: ${reason || textOf(cause)}`,
      {
        cause,
        context: { vmid },
      },
    );
  }
}
