/**
 * Hotplugs mount points. A volume is mounted in the staging directory, as during a start, and then moved into
 * the container's mount namespace. Unplugging reverses these steps and requires that no process in the
 * container is using the mount.
 */

import { mkdirSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent } from '../../../host/files.ts';
import { moveMount, unmountInNamespace } from '../../../host/native/helper.ts';
import { ExecError, run } from '../../../host/process/exec.ts';
import { deadline } from '../../../util/deadline.ts';
import { type HotplugOutcome, staysPending, withRollback } from '../../core/config/hotplug-result.ts';
import { stagingDir } from '../host-input.ts';
import { idRanges } from '../ids.ts';
import { initProcess, monitorProcess } from '../lifecycle/process.ts';
import { ContainerTree } from '../setup/tree.ts';
import { isFileMount } from '../volumes/file-mount.ts';
import { translateOwners } from '../volumes/idmapped-mounts.ts';
import { makeReadOnly, mountInNamespace } from '../volumes/mount-namespace.ts';
import { protectedVolumes, recordRecoveryDelay, recoveryDelaySeconds } from '../volumes/recovery-delay.ts';
import { parseVolume, type VolumeValue } from '../volumes/volume-value.ts';
import { keepAttributes, mountArguments } from '../volumes/volumes.ts';
import { type ContainerHotplugChange, containerInTransitionReason } from './change.ts';

interface Processes {
  /** PID of the LXC monitor, which sees the host's mounts and the staging directory. */
  readonly monitor: number;
  /** PID of the container's init process, which sees the container's mounts. */
  readonly init: number;
}

export async function changeMountPoint(change: ContainerHotplugChange): Promise<HotplugOutcome> {
  const { services, vmid, key, before, after } = change;
  const monitor = monitorProcess(services.paths, vmid)?.pid;
  const init = initProcess(services.paths, vmid)?.pid;
  if (monitor === undefined || init === undefined) return staysPending(containerInTransitionReason);
  const processes = { monitor, init };
  const [old, next] = [before, after].map((text) =>
    text === undefined ? undefined : parseVolume(key, text),
  );
  if (old && next && sameMount(old, next)) return 'done';
  if ([old, next].some((value) => value && isFileMount(value)))
    return staysPending(msg`[lxc.fileMountWaits] a single file is mounted only at the start`);
  if (old) await unplugMount(processes, key, old);
  if (next) {
    await withRollback(
      () => plugMount(change, processes, next),
      async () => old && plugMount(change, processes, old),
    );
  }
  return 'done';
}

/**
 * Compares two mount points, ignoring options that do not affect a running container. `size` is
 * informational, and the others concern backup and replication.
 */
function sameMount(a: VolumeValue, b: VolumeValue): boolean {
  const { size: _a, backup: _b, replicate: _c, shared: _d, ...first } = a;
  const { size: _e, backup: _f, replicate: _g, shared: _h, ...other } = b;
  return JSON.stringify(Object.entries(first).sort()) === JSON.stringify(Object.entries(other).sort());
}

async function plugMount(
  { services, vmid, key, config }: ContainerHotplugChange,
  { monitor, init }: Processes,
  value: VolumeValue,
): Promise<void> {
  const ids = idRanges(config);
  const target = value.mp ?? '/';
  if (mountedAt(init, target)) {
    throw new RyokanError(
      'state',
      msg`[lxc.mountPointTaken] something is already mounted at '${target}' in the container`,
    );
  }
  const source = `${stagingDir}/${key}`;
  await unmountStaging(monitor, source);
  mkdirSync(`/proc/${monitor}/root${source}`, { recursive: true, mode: 0o755 });
  const added = await protectedVolumes(services, [{ key, value }]);
  recordRecoveryDelay(services.paths, vmid, added, recoveryDelaySeconds(services.paths, vmid));
  await mountInNamespace(monitor, await mountArguments({ services }, key, value, source));
  try {
    await translateOwners({ pid: monitor, path: source, key }, ids, value.idmap);
    if (value.keepattrs && !value.ro) {
      await keepAttributes(
        new ContainerTree(`/proc/${init}/root`, ids),
        target,
        `/proc/${monitor}/root${source}`,
      );
    }
    if (value.ro) await makeReadOnly(monitor, source);
    await moveMount({ from: monitor, source, to: init, target }).catch(throwMountError);
  } catch (error) {
    await unmountStaging(monitor, source);
    throw error;
  }
}

async function unplugMount({ monitor, init }: Processes, key: string, value: VolumeValue): Promise<void> {
  const source = `${stagingDir}/${key}`;
  const ours = mountedAt(monitor, source);
  const matching = mountsOf(init).filter(({ id }) => id === ours);
  // Symlinks in the container may have redirected the mount, or a process inside may already have unmounted
  // it.
  const mounted = matching.find(({ path }) => path === value.mp) ?? matching.at(-1);
  if (mounted && !(await unmountInNamespace(init, mounted.path).catch(throwMountError))) {
    throw new RyokanError(
      'state',
      msg`[lxc.mountPointBusy] '${mounted.path}' is in use in the container. Stop the processes that use it, or restart the container`,
    );
  }
  await unmountStaging(monitor, source);
}

async function unmountStaging(monitor: number, source: string): Promise<void> {
  if (!mountedAt(monitor, source)) return;
  await run('umount', ['--namespace', String(monitor), source], { timeout: deadline(30_000, 'progress') });
}

interface Mounted {
  readonly path: string;
  /** Device number and the mounted directory within that device. */
  readonly id: string;
}

/** Returns the mounts that a process sees, in mount order. See proc(5). */
function mountsOf(pid: number): Mounted[] {
  const lines = (readTextIfPresent(`/proc/${pid}/mountinfo`) ?? '').split('\n').filter(Boolean);
  return lines.map((line) => {
    const [, , device, folder, path = ''] = line.split(' ');
    const readable = path.replace(/\\([0-7]{3})/g, (_, octal) =>
      String.fromCharCode(Number.parseInt(octal, 8)),
    );
    return { path: readable, id: `${device} ${folder}` };
  });
}

/** Returns the identifier of the topmost mount at a path, or undefined if nothing is mounted there. */
const mountedAt = (pid: number, path: string): string | undefined =>
  mountsOf(pid).findLast((mount) => mount.path === path)?.id;

function throwMountError(cause: unknown): never {
  const reason = cause instanceof ExecError ? cause.stderr.trim() : '';
  throw new RyokanError(
    'failed',
    reason || msg`[lxc.mountChangeFailed] the mount points of the container could not be changed`,
    { cause },
  );
}
