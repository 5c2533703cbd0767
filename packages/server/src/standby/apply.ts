/** Brings a standby to the state of a recovery point. Reads only this site's storage, so the source may be gone. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { volumesIn } from '../backup/core/replaced-volumes.ts';
import { restoreDifferentiallyWithLock } from '../backup/restore/differential.ts';
import { assertReplaceable } from '../backup/restore/preflight.ts';
import { isLost, removeOldVolumes } from '../backup/restore/replaced-guest.ts';
import { commitRestore } from '../backup/restore/restore-guest.ts';
import { backupStrategies } from '../backup/strategies.ts';
import { recordRestoredDisks } from '../backup/vm/differential/known-disks.ts';
import {
  type ConfigProperties,
  type GuestConfigFile,
  newConfigFile,
  serializeConfigFile,
} from '../guests/core/config/config-file.ts';
import { type StandbyMark, standbyMarks, standbyMarkWrite } from '../guests/core/config/standby-mark.ts';
import { dropVolume } from '../guests/core/copy/volume-switch.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import {
  guestLabel,
  guestOwner,
  guestPath,
  registerGuest,
  updateGuestConfigFile,
} from '../guests/core/guest-store.ts';
import { identityOf } from '../guests/core/identity.ts';
import { type LockedGuest, withLockedGuest } from '../guests/guest.ts';
import { reuseFreedMemory } from '../host/native/allocator.ts';
import type { StoredBackup } from '../storage/datastore/datastore.ts';
import type { TaskContext } from '../tasks/task.ts';
import { RateLimit } from '../util/rate-limit.ts';
import { lacksFirewall } from './firewall.ts';
import type { StandbyJobConfig } from './job.ts';
import {
  backUpOriginal,
  lostVolumes,
  sourceHasSameData,
  storagesOf,
  volumesToPark,
  withDetached,
  withoutKeys,
} from './original.ts';
import { type FollowedGuest, nowSeconds, readFollowed, type StoredPoint, updateRecord } from './records.ts';
import { chooseVmid } from './source.ts';
import { type TrustedView, withTrustedView } from './trusted-view.ts';

/** The holder is usually an update of this standby, whose end a failover needs anyway. */
const lockTimeoutMs = 24 * 3600_000;
const maxOmitted = 50;

/** A guest of a job whose lock is held. */
export class Standby {
  private constructor(
    private readonly services: GuestServices,
    private readonly job: StandbyJobConfig,
    private readonly key: string,
    readonly locked: LockedGuest,
    private readonly task: TaskContext,
  ) {}

  /** Throws if the guest is on another node, or if a guest that the job may not change has its identity. */
  static async with<T>(
    services: GuestServices,
    job: StandbyJobConfig,
    key: string,
    task: TaskContext,
    work: (standby: Standby) => Promise<T>,
  ): Promise<T> {
    const { store } = services;
    const read = () => requireFollowed(services, job, key);
    const isPending = read().state === 'pending';
    if (isPending && (job.vmidFor(read().sourceVmid) || guestOwner(store, read().vmid)))
      await updateRecord(store, job, key, { vmid: await chooseVmid(services, job, read()) });
    const { type, vmid } = read();
    const holder = services.locks.holder(`${type}-${vmid}`);
    if (holder) task.log(msg`[backup.waitsForTask] waiting for another task of the guest to end (${holder})`);
    // The config has passed the allow list, and the options of this site must outlast a restore by any user.
    const asRoot = { ...task, user: 'root@pam' };
    const whileLocked = (locked: LockedGuest) => work(new Standby(services, job, key, locked, asRoot));
    return withLockedGuest(services, { type, vmid }, task, whileLocked, { lockTimeoutMs });
  }

  /** Is read on each access, because another task may have changed it before this one got the lock. */
  get guest(): FollowedGuest {
    const guest = requireFollowed(this.services, this.job, this.key);
    if (guest.vmid !== this.locked.vmid) throw conflictError(guest);
    return guest;
  }

  /** Returns true if the standby is complete and has the state of this point. */
  async holds({ volid }: StoredPoint): Promise<boolean> {
    const { state, mark } = this.guest;
    if (state !== 'standby' || mark?.point !== volid || mark.settings !== this.job.settingsDigest)
      return false;
    const attached = volumesIn(this.locked.driver, this.locked.config.properties);
    for (const [key, volume] of Object.entries(mark.disks ?? {})) {
      const isAttached = attached.some((use) => use.key === key && use.volid === volume);
      if (!isAttached || (await isLost(this.services, volume))) return false;
    }
    return true;
  }

  /**
   * Backs up an original before its first update, because its disks may have data that no backup has. `vmidAtSource` is
   * given only while the source responds.
   */
  async keepOriginal(incoming?: StoredBackup, vmidAtSource?: number): Promise<void> {
    const { services, job, locked, task } = this;
    if (this.guest.state !== 'original') return;
    await this.prepareOriginal();
    const { mark, type, vmid, sourceKey } = this.guest;
    if (mark?.needsNewVolumes || (mark?.kept !== undefined && !(await isLost(services, mark.kept)))) return;
    const kept = await backUpOriginal(services, job, locked, { incoming, sourceKey }, task);
    // The other site has the final backup of a released guest, so this one is not the only copy of anything.
    const isOnlyCopy =
      !mark?.isReleased &&
      (vmidAtSource === undefined || !(await sourceHasSameData(services, job, vmidAtSource, kept)));
    await services.storage.setAttributes(kept, {
      protected: isOnlyCopy,
      notes: `standby ${job.id}: original`,
    });
    await this.changeMark({ kept });
    task.keep();
    if (isOnlyCopy)
      task.log(
        msg`[standby.originalKept] the protected backup '${kept}' has the former disks of ${guestLabel(type)} ${vmid}. Remove it when you no longer need it`,
      );
  }

  /** Stops a paused original, and removes its references to lost volumes, whose names new volumes may get. */
  private async prepareOriginal(): Promise<void> {
    const { services, locked, task } = this;
    const { mark, type, vmid } = this.guest;
    // A clean shutdown would first let it run beside the guest at the other site.
    if (mark?.mustPause && locked.isRunning()) await locked.stop();
    assertReplaceable(services, type, vmid, { type, node: locked.node }, { ignoresProtection: true });
    if (!mark?.storages) await this.changeMark({ storages: storagesOf(locked) });
    const lost = await lostVolumes(services, locked);
    if (lost.length === 0) return;
    if (!mark?.needsNewVolumes)
      task.log(
        msg`[standby.volumesLost] these volumes of ${guestLabel(type)} ${vmid} no longer exist: ${lost.map(({ volid }) => volid).join(', ')}`,
      );
    if (lost.some(({ hasData }) => hasData)) await this.changeMark({ needsNewVolumes: true });
    await this.dropKeys(lost.flatMap(({ key }) => (key === 'rootfs' ? [] : key)));
  }

  private async dropKeys(keys: readonly string[]): Promise<void> {
    if (keys.length > 0) await this.editConfig((file) => withoutKeys(file, keys));
  }

  private editConfig(edit: (file: GuestConfigFile) => GuestConfigFile): Promise<void> {
    return updateGuestConfigFile(this.services, this.locked.vmid, this.task.user, edit, {
      recordsFact: true,
    });
  }

  /** The mark comes first, so that the takeover finds every volume that was detached. */
  private async parkOwnVolumes({ backedUp, readFacts }: TrustedView): Promise<void> {
    const { locked, guest } = this;
    if (guest.mark?.site === undefined) return;
    const own = volumesToPark(locked, guest, backedUp, await readFacts());
    if (Object.keys(own).length === 0) return;
    await this.changeMark({ parked: { ...guest.mark.parked, ...own } });
    await this.editConfig((file) => withDetached(locked, file, Object.keys(own)));
  }

  /**
   * With `isClean`, a container gets new volumes. A differential restore would leave the files alone that a later,
   * hostile point has placed in excluded directories.
   */
  async apply(point: StoredPoint, { isClean = false } = {}): Promise<void> {
    const { services, job, locked, task } = this;
    if (await this.holds(point)) return;
    const { state, type, vmid } = this.guest;
    if (state === 'active') throw conflictError(this.guest);
    await reuseFreedMemory();
    if (state === 'original') await this.prepareOriginal();
    await withTrustedView(services, job, this.guest, point.volid, async (backup, view) => {
      await this.keepOriginal(backup);
      if (state === 'original') await this.suspendProtection();
      if (state === 'pending') await this.claim();
      else if (locked.config.properties.lock !== 'create')
        assertReplaceable(services, type, vmid, { type, node: locked.node });
      await this.parkOwnVolumes(view);
      const revision = () => services.store.get(guestPath(type, locked.node, vmid))?.revision;
      const before = { mark: this.guest.mark, revision: revision() };
      const { networks } = view;
      await this.changeMark({ job: job.id, key: this.key, isCopy: true, point: undefined, networks });
      try {
        await this.restore(point, backup, view, isClean && type === 'lxc');
      } catch (error) {
        // The restores change the config before they write to a present volume.
        if (before.mark && revision() === before.revision)
          await services.store.commit([], [standbyMarkWrite(vmid, before.mark)], { author: task.user });
        throw error;
      }
      if (before.mark?.needsNewVolumes)
        await this.dropKeys(
          (await lostVolumes(services, locked)).flatMap(({ key }) => (key.startsWith('unused') ? key : [])),
        );
      const disks = this.volumesWithData(locked.config.properties, view);
      const volumes = [...new Set([...(await this.removeUnusedCopies()), ...Object.values(disks)])];
      const omitted = view.omitted.slice(0, maxOmitted).map((key) => key.slice(0, 40));
      if (lacksFirewall(services.store, vmid)) omitted.push('firewall');
      const news = omitted.filter((key) => !this.guest.omitted?.includes(key));
      await updateRecord(services.store, job, this.key, { vmid, omitted, activeSince: undefined });
      const { isProtected } = view;
      await this.changeMark({
        point: point.volid,
        settings: job.settingsDigest,
        disks,
        volumes,
        isProtected,
        needsNewVolumes: undefined,
      });
      warnAboutOmitted({ type, vmid, omitted: news }, task);
    });
    task.log(msg`[standby.applied] ${guestLabel(type)} ${vmid} has the state of '${point.volid}'`);
  }

  /** Until the guest is active again, its protected backup takes the place of the option, which would block every update. */
  private async suspendProtection(): Promise<void> {
    const { services, locked, task } = this;
    if (locked.config.properties.protection !== '1') return;
    await this.changeMark({ isProtected: true });
    await updateGuestConfigFile(services, locked.vmid, task.user, (file) => {
      const { protection: _protection, ...properties } = file.properties;
      return { ...file, properties };
    });
  }

  /** The mark is part of the claim, so the guest never exists without it. */
  private async claim(): Promise<void> {
    const { services, job, key, locked, task } = this;
    const { type, vmid, node } = locked;
    const mark = standbyMarkWrite(vmid, { since: nowSeconds(), job: job.id, key, isCopy: true });
    // The description keeps the sweep of abandoned claims away. After a crash, the next update fills this claim.
    const text = serializeConfigFile(newConfigFile({ lock: 'create', description: `standby ${job.id}` }));
    await registerGuest(services.store, type, node, vmid, text, task.user, { relatedWrites: [mark] });
    task.undo('guest.remove-claim', { vmid });
  }

  private async restore(
    { volid }: StoredPoint,
    backup: StoredBackup,
    view: TrustedView,
    prefersNewVolumes: boolean,
  ): Promise<void> {
    const { services, locked, task } = this;
    const { config, vmid } = locked;
    // A restore into new volumes discards the snapshots, which only a user can have taken.
    const hasSnapshots = Object.keys(config.snapshots).length > 0;
    const mayOverwrite = config.properties.lock !== 'create' && !this.guest.mark?.needsNewVolumes;
    if (mayOverwrite && (hasSnapshots || !prefersNewVolumes)) {
      const request = { vmid, archive: volid, storage: undefined, limitFor: () => undefined };
      const options = {
        takesSnapshot: false,
        allowsIdentityMismatch: true,
        adaptConfig: view.withOwnOptions,
      };
      try {
        return await restoreDifferentiallyWithLock(
          services,
          locked,
          backup,
          { ...request, ...options },
          task,
        );
      } catch (error) {
        const isRefusal =
          error instanceof RyokanError && ['unsupported', 'state', 'not-found'].includes(error.code);
        if (!isRefusal || hasSnapshots) throw error;
        await task.rollBack();
        task.log(
          msg`[standby.newVolumes] the standby gets new volumes, because the present ones cannot be updated`,
        );
        assertReplaceable(services, locked.type, vmid, locked);
      }
    }
    const strategy = backupStrategies[locked.type];
    const options = {
      source: backup,
      storage: undefined,
      limit: new RateLimit(undefined),
      unique: false,
      changes: {},
    };
    const restored = await strategy.restorer.restoreVolumes(services, vmid, options, task);
    const properties = view.withOwnOptions(restored.config.properties);
    const filled = Object.values(this.volumesWithData(properties, view));
    await this.changeMark({ volumes: [...new Set([...(this.guest.mark?.volumes ?? []), ...filled])] });
    // No volume counts as replaced, so all of them become unused disks. `removeUnusedCopies` decides about them.
    const replacement = { ...restored, config: { ...restored.config, properties }, backedUp: {} };
    const isNew = config.properties.lock === 'create';
    const identity = identityOf(isNew ? properties : config.properties);
    const quiet = { ...task, log() {} };
    await commitRestore(
      services,
      strategy,
      vmid,
      replacement,
      { identity, allowsIdentityMismatch: !isNew },
      quiet,
    );
    if (locked.type === 'qemu') await recordRestoredDisks(services, locked, backup);
  }

  private volumesWithData(properties: ConfigProperties, { backedUp }: TrustedView): Record<string, string> {
    const filled = volumesIn(this.locked.driver, properties).filter(({ key }) => backedUp.includes(key));
    return Object.fromEntries(filled.map(({ key, volid }) => [key, volid]));
  }

  /** Removes the unused volumes that hold nothing but a recovery point. Returns the job's volumes that remain. */
  private async removeUnusedCopies(): Promise<string[]> {
    const { services, locked, task } = this;
    const { config: rules } = locked.driver;
    const own = this.guest.mark?.volumes ?? [];
    const isUnused = (volid: string) => {
      const uses = volumesIn(locked.driver, locked.config.properties).filter((use) => use.volid === volid);
      return uses.length > 0 && uses.every(({ key }) => rules.unusedKeys.includes(key));
    };
    for (const volid of own.filter((volid) => isUnused(volid) && !rules.inSnapshot(locked.config, volid))) {
      // The reference goes last, so that the next update finds a volume that an interrupted one has left.
      await removeOldVolumes(services, locked.vmid, [volid], task);
      if (await isLost(services, volid))
        await updateGuestConfigFile(services, locked.vmid, task.user, (file) =>
          dropVolume(rules, file, volid),
        );
    }
    return own.filter((volid) => rules.referencesVolume(locked.config, volid));
  }

  private async changeMark(change: Partial<StandbyMark>): Promise<void> {
    const edit = (mark: StandbyMark | undefined) => {
      if (!mark) throw conflictError(this.guest);
      return { ...mark, ...change };
    };
    await standbyMarks.update(this.services.store, [this.locked.vmid], edit, { author: this.task.user });
  }
}

export function warnAboutOmitted(
  { type, vmid, omitted = [] }: Pick<FollowedGuest, 'type' | 'vmid' | 'omitted'>,
  task: TaskContext,
): void {
  if (omitted.length === 0) return;
  task.warn(
    msg`[standby.omitted] ${guestLabel(type)} ${vmid} lacks these options or volumes of its source, or a part of them: ${omitted.join(', ')}. Set them up here if it needs them`,
  );
}

export function requireFollowed(
  { store, settings }: Pick<GuestServices, 'store' | 'settings'>,
  job: StandbyJobConfig,
  key: string,
): FollowedGuest {
  const guest = readFollowed(store, job, key);
  if (!guest)
    throw new RyokanError('state', msg`[standby.forgotten] the job '${job.id}' no longer has this guest`);
  if (guest.state === 'conflict') throw conflictError(guest);
  const node =
    guest.state === 'pending' || guest.state === 'active' ? undefined : guestOwner(store, guest.vmid)?.node;
  if (node === undefined || node === settings.node) return guest;
  throw new RyokanError(
    'state',
    msg`[standby.guestMoved] guest ${guest.vmid} is on node '${node}', but its standby job runs on node '${job.node}'. Migrate the guest to that node, or use one job per node and select its guests with --vmid`,
  );
}

export const conflictError = ({ vmid }: Pick<FollowedGuest, 'vmid'>): RyokanError =>
  new RyokanError(
    'state',
    msg`[standby.conflict] guest ${vmid} at this site is the same guest, but is not locked or belongs to another standby job, so it is not overwritten. Release or remove it, or exclude the guest from this job`,
  );
