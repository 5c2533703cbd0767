/**
 * A boot test of several backups together: their temporary copies start in start order on one isolated bridge. A guest
 * that cannot be restored or does not boot is reported, and the others continue.
 */

import { rename, rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { LockedGuest } from '../../guests/guest.ts';
import { findServiceCheck } from '../../guests/service-check/definition.ts';
import { parseStartup } from '../../guests/startup-order.ts';
import { errorCode } from '../../host/files.ts';
import { memoryInfo } from '../../host/process/procfs.ts';
import { withIsolatedBridge } from '../../network/isolated-bridge.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { RateLimit } from '../../util/rate-limit.ts';
import { updateBackupState } from '../core/guest-state.ts';
import type { BackupServices } from '../core/services.ts';
import type { BackupSource } from '../core/source.ts';
import { commitTemporaryGuest } from '../restore/temporary-guest.ts';
import { strategyFor } from '../strategies.ts';
import { screenshotPath } from '../vm/boot-tester.ts';
import { withTemporaryGuest } from './boot-test.ts';
import { isolatedNetDevices } from './isolated-devices.ts';

export interface GroupMember {
  /** The VMID by which the user knows the guest. */
  readonly vmid: number;
  /** Volume ID of the backup. */
  readonly volume: string;
  /** The config that gives the copy its name, start order and network devices, and says how much memory it needs. */
  readonly properties: ConfigProperties;
  /** Opens the backup while `work` runs. */
  open<T>(work: (source: BackupSource) => Promise<T>): Promise<T>;
  /** Storage for the temporary disks. Defaults to the disks' original storages. */
  readonly storage: string | undefined;
  /** Where to keep the screenshot of a VM. */
  readonly screenshot: string;
}

export interface GroupOptions {
  /** Time in seconds that each guest gets to boot. */
  readonly timeout: number;
  /** Text on the serial console that indicates the boot of a VM without a guest agent. */
  readonly marker: string | undefined;
  /** VMIDs that the copies must not take. */
  readonly avoided?: readonly number[];
}

export interface MemberResult {
  readonly member: GroupMember;
  /** `running` is a VM that has started, but has no way to report that it is up. */
  readonly state: 'up' | 'running' | 'failed';
  /** VMID of the temporary copy. */
  readonly copy?: number;
  /** Seconds from the start of the first guest until this one was up. */
  readonly upAfter?: number;
  readonly problem?: AnyText;
}

interface Copy {
  readonly member: GroupMember;
  readonly guest: LockedGuest;
}

/** Time in seconds after which the screenshot is taken of a VM whose boot cannot be detected. */
const maxBlindWaitSeconds = 90;

const orderOf = ({ properties }: GroupMember) => parseStartup(properties.startup).order;

/** Boots the group and calls `whileUp` with the results in start order. Afterward, it removes the copies and the bridge. */
export function testGroup<T>(
  services: BackupServices,
  members: readonly GroupMember[],
  options: GroupOptions,
  task: TaskContext,
  whileUp: (results: readonly MemberResult[]) => Promise<T>,
): Promise<T> {
  const ordered = [...members].sort((a, b) => orderOf(a) - orderOf(b) || a.vmid - b.vmid);
  const avoided = [...(options.avoided ?? []), ...members.map(({ vmid }) => vmid)];
  const failures: MemberResult[] = [];
  let freeBytes = memoryInfo().available;

  // Each level of the recursion holds one copy, whose overlays and lock last only as long as its callback.
  async function holdFrom(index: number, copies: readonly Copy[], bridge: string): Promise<T> {
    const member = ordered[index];
    if (!member) {
      const results = [...failures, ...(await bootInOrder(services, copies, options, task))];
      return whileUp(ordered.flatMap((wanted) => results.filter((result) => result.member === wanted)));
    }
    task.progress(index / ordered.length / 2, msg`[backup.groupPreparing] copying guest ${member.vmid}`);
    const own = task.nested?.() ?? task;
    let isHeld = false;
    try {
      const bytes = strategyFor(member.volume).bootTester.reservedMemoryMib(member.properties) * 1024 ** 2;
      if (bytes > freeBytes) throw noMemoryError(bytes, freeBytes);
      return await withCopy(services, member, { bridge, avoided }, own, (guest) => {
        isHeld = true;
        freeBytes -= bytes;
        return holdFrom(index + 1, [...copies, { member, guest }], bridge);
      });
    } catch (error) {
      if (isHeld || task.signal.aborted) throw error;
      failures.push(reportFailure(member, error, task));
      await own.rollBack();
      return holdFrom(index + 1, copies, bridge);
    }
  }
  return withIsolatedBridge(task, (bridge) => holdFrom(0, [], bridge));
}

const noMemoryError = (bytes: number, freeBytes: number): RyokanError =>
  new RyokanError(
    'failed',
    msg`[backup.groupNoMemory] it needs ${readableSize(bytes)} of memory, but only ${readableSize(freeBytes)} are left on this node. Test fewer guests at once, or add memory`,
  );

function reportFailure(member: GroupMember, error: unknown, task: TaskContext): MemberResult {
  task.warn(msg`[backup.bootTestFailed] boot test of guest ${member.vmid} failed: ${textOf(error)}`);
  return { member, state: 'failed', problem: textOf(error) };
}

function withCopy<T>(
  services: BackupServices,
  { volume, properties, storage, open }: GroupMember,
  { bridge, avoided }: { readonly bridge: string; readonly avoided: readonly number[] },
  task: TaskContext,
  work: (guest: LockedGuest) => Promise<T>,
): Promise<T> {
  const strategy = strategyFor(volume);
  const name = properties[strategy.nameKey];
  const changes = {
    ...isolatedNetDevices(properties, bridge),
    // Applications depend on the host name, so a tag marks the copy instead.
    ...(name === undefined ? {} : { [strategy.nameKey]: name }),
    tags: 'rehearsal',
  };
  return open((source) => {
    const options = {
      source,
      storage,
      limit: new RateLimit(undefined),
      unique: true,
      isolated: true,
      changes,
    };
    const restore = (guest: LockedGuest) => {
      task.log(
        msg`[backup.groupRestoring] restoring '${volume}' as temporary guest ${guest.vmid}, on an isolated network`,
      );
      return strategy.bootTester.withVolumes(services, guest.vmid, options, task, async (restored) => {
        const withoutRules = { ...restored, readFirewall: async () => undefined };
        await commitTemporaryGuest(services, strategy, guest.vmid, withoutRules, task);
        // A VM reads from the backup while it runs, so retention must leave the backup alone.
        await updateBackupState(services.store, guest.vmid, { restoringFrom: [volume] });
        return work(guest);
      });
    };
    return withTemporaryGuest(services, strategy.driver.type, task, restore, avoided);
  });
}

/** Starts the guests as a node does at boot: one after another, with their startup delays. They then boot side by side, except that a guest waits for the service checks of those with a lower order. */
async function bootInOrder(
  services: BackupServices,
  copies: readonly Copy[],
  options: GroupOptions,
  task: TaskContext,
): Promise<MemberResult[]> {
  const begin = performance.now();
  const boots: Promise<MemberResult>[] = [];
  let done = 0;
  for (const [index, copy] of copies.entries()) {
    const isNeeded = ({ member, guest }: Copy) =>
      orderOf(member) < orderOf(copy.member) && findServiceCheck(services.store, guest.vmid) !== undefined;
    await Promise.all(copies.flatMap((other, at) => (isNeeded(other) ? [boots[at]] : [])));
    if (task.signal.aborted) break;
    await new Promise<void>((onStarted) => {
      const boot = bootCopy(services, copy, { ...options, begin, onStarted }, task).finally(() => {
        onStarted();
        task.progress(0.5 + ++done / copies.length / 2, msg`[backup.groupBooting] booting`);
      });
      boots.push(boot);
    });
    const { up } = parseStartup(copy.member.properties.startup);
    if (index < copies.length - 1 && copy.guest.isRunning())
      await sleep(up * 1000, undefined, { signal: task.signal }).catch(() => {});
  }
  const results = await Promise.all(boots);
  task.signal.throwIfAborted();
  return results.map((result, index) =>
    result.state === 'failed' || copies[index]?.guest.isRunning()
      ? result
      : reportFailure(result.member, endedError(), task),
  );
}

const endedError = (): RyokanError =>
  new RyokanError('failed', msg`[backup.groupEnded] the guest has stopped by itself after its start`);

/** Never rejects. */
async function bootCopy(
  services: BackupServices,
  { member, guest }: Copy,
  { begin, onStarted, ...options }: GroupOptions & { readonly begin: number; readonly onStarted: () => void },
  task: TaskContext,
): Promise<MemberResult> {
  const { vmid } = guest;
  const { bootTester } = strategyFor(member.volume);
  async function start() {
    const own = task.nested?.() ?? task;
    try {
      await guest.driver.lifecycle.start(services, guest, {}, own);
      own.keep();
    } catch (error) {
      await own.rollBack();
      throw error;
    }
    onStarted();
  }
  const screenshot = screenshotPath(services.paths.root, vmid);
  let isBlind = false;
  try {
    // An earlier guest with this VMID, or an earlier test, may have left one.
    for (const path of [screenshot, member.screenshot]) await rm(path, { force: true });
    const reportsBoot = bootTester.canDetectBoot(services, vmid);
    const marker = reportsBoot ? undefined : options.marker;
    isBlind = !reportsBoot && marker === undefined;
    const timeout = isBlind ? Math.min(options.timeout, maxBlindWaitSeconds) : options.timeout;
    const signals = { marker, screenMarker: undefined, script: undefined, waitsWithoutSignal: true };
    await bootTester.boot(services, { ...guest, start }, { ...signals, vmid, timeout }, task);
    const upAfter = Math.round((performance.now() - begin) / 1000);
    task.log(msg`[backup.groupUp] guest ${member.vmid} was up after ${upAfter} seconds`);
    return { member, copy: vmid, state: 'up', upAfter };
  } catch (error) {
    if (task.signal.aborted) return { member, state: 'failed' };
    if (!isBlind || !(error instanceof RyokanError) || error.text?.id !== 'backup.notUp')
      return { ...reportFailure(member, error, task), copy: vmid };
    task.warn(
      msg`[backup.groupUnconfirmed] VM ${member.vmid} is running, but has no guest agent that could report that it is up. Check its screenshot`,
    );
    return { member, copy: vmid, state: 'running' };
  } finally {
    await rename(screenshot, member.screenshot).catch((error: unknown) => {
      if (errorCode(error) !== 'ENOENT')
        task.warn(msg`[backup.noScreenshot] no screenshot: ${textOf(error)}`);
    });
  }
}
