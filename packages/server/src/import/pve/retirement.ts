/**
 * Retires the original of an imported guest. Its backup jobs would go on saving it, and on a common storage their
 * retention would remove the backups of the new guest. The lock covers what the jobs cannot: Proxmox VE neither backs
 * up nor starts a locked guest.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { Retirement, RetirementControl, SourceNote } from '../assistant/source.ts';
import { printable } from '../assistant/translate.ts';
import type { PveApi } from './api.ts';
import { type JobChange, type JobOptions, selects, withGuest, withoutGuest } from './backup-jobs.ts';
import { findGuest, guestPath, type PveGuest, retirementLock } from './guests.ts';
import type { ClusterReader } from './reader.ts';

const anyObject = Type.Record(Type.String(), Type.Unknown());

/** Includes the jobs of vzdump.cron, which come first. */
async function listJobs(api: PveApi): Promise<JobOptions[]> {
  const rows = await api.get(Type.Array(anyObject), '/cluster/backup');
  const textOfValue = (value: unknown) => String(typeof value === 'boolean' ? Number(value) : value);
  return rows.map((row) =>
    Object.fromEntries(
      Object.entries(row).flatMap(([key, value]) =>
        typeof value === 'object' ? [] : [[key, textOfValue(value)]],
      ),
    ),
  );
}

function changeJob(api: PveApi, { id = '' }: JobOptions, change: JobChange): Promise<void> {
  const params: Record<string, string> = {};
  for (const [key, value] of Object.entries(change))
    if (value === undefined) params.delete = key;
    else params[key] = value;
  return api.put(`/cluster/backup/${encodeURIComponent(id)}`, params);
}

/** The values say whether a privilege propagates. */
async function privilegesOn(api: PveApi, path: string): Promise<Record<string, unknown>> {
  return (await api.get(Type.Record(Type.String(), anyObject), '/access/permissions', { path }))[path] ?? {};
}

/** Returns what the user lacks to take the guest out of the job. See PVE/API2/Backup.pm and Pool.pm. */
async function missingPrivilege(api: PveApi, job: JobOptions): Promise<string | undefined> {
  const lacks = async (path: string, privilege: string) =>
    (await privilegesOn(api, path))[privilege] === undefined ? `${privilege} (${path})` : undefined;
  if (!job.pool && job.dumpdir) return api.isRoot ? undefined : 'root@pam';
  if (!job.pool)
    return (
      (await lacks('/', 'Sys.Modify')) ?? lacks(`/storage/${job.storage ?? 'local'}`, 'Datastore.Allocate')
    );
  if (api.isRoot) return undefined;
  // Privileges that come from the pool would be lost with the membership, and with them the way back.
  const onAll = await privilegesOn(api, '/vms');
  const needed = ['VM.Allocate', 'VM.Audit', 'VM.PowerMgmt', 'VM.Config.Options'];
  const lost = needed.find((privilege) => !Number(onAll[privilege]));
  return lost ? `${lost} (/vms)` : lacks(`/pool/${job.pool}`, 'Pool.Allocate');
}

const jobStays = ({ id = '' }: JobOptions, { id: vmid }: PveGuest, reason: AnyText) =>
  msg`[pveSource.jobStays] The backup job '${printable(id)}' of the source still includes guest ${vmid}. Take the guest out of it yourself, or its retention may remove the new guest's backups on a common storage. Cause: ${reason}`;

const needs = (privilege: string) => msg`[pveSource.jobNeeds] changing it requires ${printable(privilege)}`;

/** Names the jobs that the cutover changes, and those that it may not change. */
export async function retirementNotes(api: PveApi, guest: PveGuest): Promise<SourceNote[]> {
  const notes: SourceNote[] = [];
  for (const job of await listJobs(api)) {
    if (job.pool ? !selects(job, guest.id, guest.pool) : !withoutGuest(job, guest.id)) continue;
    const missing = await missingPrivilege(api, job);
    const id = printable(job.id ?? '');
    const change = job.pool
      ? msg`[pveSource.leavesPool] The cutover takes the original out of the pool '${printable(job.pool)}', because the backup job '${id}' of the source selects that pool.`
      : msg`[pveSource.leavesJob] The cutover takes the original out of the backup job '${id}' of the source.`;
    notes.push(
      missing
        ? { level: 'warning', message: jobStays(job, guest, needs(missing)) }
        : { level: 'info', message: change },
    );
  }
  return notes;
}

/** Turns a refusal into a warning, because it must not keep a guest off. A broken connection is retried. */
async function attempt(work: () => Promise<unknown>, warn: (reason: AnyText) => void): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof RyokanError) || error.code !== 'failed') throw error;
    warn(textOf(error));
  }
}

const changePool = (api: PveApi, poolid: string, { id }: PveGuest, change: { delete?: '1' } = {}) =>
  api.put('/pools', { poolid, vms: id, ...change });

export function retirementControl(api: PveApi, reader: Pick<ClusterReader, 'setLock'>): RetirementControl {
  const configOf = (guest: PveGuest) => api.get(anyObject, `${guestPath(guest)}/config`, { current: '1' });
  /** The API lets only root@pam change the lock of a VM, and nobody unlock a container. */
  const setLock = async (guest: PveGuest, lock: string | undefined) => {
    const removal = { delete: 'lock', ...(guest.type === 'qemu' ? { skiplock: '1' } : {}) };
    await api.put(`${guestPath(guest)}/config`, lock ? { lock } : removal).catch((error: unknown) => {
      if (!(error instanceof RyokanError) || error.code !== 'failed') throw error;
      return reader.setLock(guest.host, guest, lock);
    });
  };
  return {
    async retire(id, done, { record, log, warn }) {
      const guest = await findGuest(api, id);
      let state = done;
      const save = (facts: Retirement) => {
        state = { ...state, ...facts };
        return record(state);
      };
      let { pool } = guest;
      // A change moves a job from vzdump.cron to jobs.cfg, and gives the other jobs of that file new IDs.
      for (let index = (await listJobs(api)).length - 1; index >= 0; index--) {
        const job = (await listJobs(api))[index] ?? {};
        const change = withoutGuest(job, id);
        if (!change && !(job.pool && job.pool === pool)) continue;
        const leave = async () => {
          const missing = await missingPrivilege(api, job);
          if (missing) throw new RyokanError('failed', needs(missing));
          await save(change ? { jobs: [...new Set([...(state.jobs ?? []), job.id ?? ''])] } : { pool });
          await (change
            ? changeJob(api, job, change)
            : changePool(api, job.pool ?? '', guest, { delete: '1' }));
          if (!change) pool = undefined;
          log(msg`[pveSource.leftJob] took the original out of the backup job '${printable(job.id ?? '')}'`);
        };
        await attempt(leave, (reason) => warn(jobStays(job, guest, reason)));
      }
      // A template cannot start, and the source may still need to clone it.
      const { lock, template } = await configOf(guest);
      if (Number(template) === 1 || (state.isLocked && lock === retirementLock)) return;
      const lockGuest = async () => {
        // A backup that has begun meanwhile removes the lock when it ends.
        if (lock !== undefined)
          throw new RyokanError(
            'failed',
            msg`[pveSource.locked] the guest is locked at the source (${printable(String(lock))}). Wait for the task to finish, or unlock the guest there`,
          );
        await save({ isLocked: true });
        await setLock(guest, retirementLock);
        const command = `${guest.type === 'qemu' ? 'qm' : 'pct'} unlock ${id}`;
        log(
          msg`[pveSource.lockedOriginal] locked the original. Before you remove it at the source, run there: ${command}`,
        );
      };
      await attempt(lockGuest, (reason) =>
        warn(
          msg`[pveSource.notLocked] The original is not locked, so make sure that it stays off. Cause: ${reason}`,
        ),
      );
    },
    async unlock(id) {
      const guest = await findGuest(api, id);
      if ((await configOf(guest)).lock === retirementLock) await setLock(guest, undefined);
    },
    async rejoinJobs(id, { jobs = [], pool }, { warn }) {
      const guest = await findGuest(api, id);
      const notRejoined = (name: string) => (reason: AnyText) =>
        warn(
          msg`[pveSource.notRejoined] The source may not back up guest ${id}. Add it to '${printable(name)}' there. Cause: ${reason}`,
        );
      if (pool !== undefined && guest.pool !== pool)
        await attempt(() => changePool(api, pool, guest), notRejoined(pool));
      for (const name of jobs)
        await attempt(async () => {
          const job = (await listJobs(api)).find((candidate) => candidate.id === name);
          const change = job && withGuest(job, id);
          if (change) await changeJob(api, job, change);
        }, notRejoined(name));
    },
  };
}
