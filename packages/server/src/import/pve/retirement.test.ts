/** @module-tag safety */
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Retirement } from '../assistant/source.ts';
import { withRetiredGuests, withRetiredMembers } from '../datacenter/retired-guests.ts';
import type { PveApi } from './api.ts';
import { findGuest } from './guests.ts';
import { retirementControl, retirementNotes } from './retirement.ts';

type Job = Record<string, string>;

/** Follows `update_job` in PVE/API2/Backup.pm, including the conversion of a job from vzdump.cron. */
function source(
  jobs: Job[],
  cron: Job[] = [],
  { isRoot = true, privileges = ['Sys.Modify', 'Datastore.Allocate'] } = {},
) {
  const state = {
    jobs,
    cron,
    pool: 'prod' as string | undefined,
    locks: new Map<string, string | undefined>(),
  };
  const warnings: string[] = [];
  const records = new Map<string, Retirement>();
  const list = () => [
    ...cron.map((job, index) => ({ ...job, id: `digest${cron.length}:${index + 1}` })),
    ...jobs,
  ];
  const vmidIn = (path: string) => /\d+/.exec(path)?.[0] ?? '';
  const get = async (_schema: unknown, path: string, params: Job = {}) => {
    if (path === '/cluster/backup') return structuredClone(list());
    if (path === '/access/permissions')
      return { [params.path ?? '']: Object.fromEntries(privileges.map((name) => [name, 1])) };
    if (path !== '/cluster/resources') return { lock: state.locks.get(vmidIn(path)) };
    return [100, 101].map((vmid) => ({
      vmid,
      type: 'qemu',
      node: 'old',
      pool: vmid === 100 ? state.pool : undefined,
    }));
  };
  const put = async (path: string, { delete: deleted = '', ...params }: Job) => {
    if (path === '/pools') state.pool = deleted ? undefined : params.poolid;
    else if (path.endsWith('/config')) {
      if (!isRoot) throw new RyokanError('failed', "only root can set 'lock' config");
      state.locks.set(vmidIn(path), params.lock);
    } else {
      const id = decodeURIComponent(path.replace('/cluster/backup/', ''));
      const index = list().findIndex((job) => job.id === id);
      if (index >= 0 && index < cron.length) jobs.push({ ...cron.splice(index, 1)[0], id });
      const job = jobs.find((candidate) => candidate.id === id);
      if (!job) throw new RyokanError('failed', 'no such vzdump job');
      delete Object.assign(job, params)[deleted];
    }
  };
  const api = partial<PveApi>({ isRoot, get: get as PveApi['get'], put });
  const control = retirementControl(api, {
    setLock: async (_node, { id }, lock) => void state.locks.set(id, lock),
  });
  const output = { log() {}, warn: (text: unknown) => void warnings.push(String(text)) };
  return {
    state,
    warnings,
    records,
    notes: async () => retirementNotes(api, await findGuest(api, '100')),
    retire: (id: string) =>
      control.retire(id, records.get(id) ?? {}, {
        ...output,
        record: async (now) => void records.set(id, now),
      }),
    async revert(id: string) {
      await control.unlock(id);
      await control.rejoinJobs(id, records.get(id) ?? {}, output);
    },
  };
}

test('takes the guest out of every kind of job and locks it, and the revert restores all that', async () => {
  const before: Job[] = [
    { id: 'list', vmid: '1000,100' },
    { id: 'only', vmid: '100', enabled: '1', comment: '夜間' },
    { id: 'all', all: '1' },
    { id: 'excluded', all: '1', exclude: '100' },
    { id: 'pool', pool: 'prod' },
    { id: 'other', vmid: '101' },
  ];
  const { state, warnings, retire, revert } = source(structuredClone(before));
  await retire('100');
  await retire('100');
  expect(state.jobs).toMatchObject([
    { vmid: '1000' },
    { enabled: '0' },
    { exclude: '100' },
    ...before.slice(3),
  ]);
  expect([state.pool, state.locks.get('100')]).toEqual([undefined, 'migrate']);
  await revert('100');
  await revert('100');
  expect([state.jobs, state.pool, state.locks.get('100'), warnings]).toEqual([before, 'prod', undefined, []]);
});

test('changes several jobs of vzdump.cron, whose IDs change with each edit', async () => {
  const { state, warnings, retire, revert } = source(
    [],
    [{ vmid: '101,100' }, { vmid: '102' }, { all: '1' }],
  );
  await retire('100');
  expect(state).toMatchObject({ cron: [{ vmid: '102' }], jobs: [{ exclude: '100' }, { vmid: '101' }] });
  await revert('100');
  expect(state.jobs).toEqual([
    { id: 'digest3:3', all: '1' },
    { id: 'digest2:1', vmid: '101,100' },
  ]);
  expect(warnings).toEqual([]);
});

test('enables a job for the first guest that returns, without the last one that has left', async () => {
  const { state, retire, revert } = source([{ id: 'both', vmid: '100,101' }]);
  await retire('100');
  await retire('101');
  await revert('100');
  expect(state.jobs).toEqual([{ id: 'both', vmid: '100', enabled: '1' }]);
  await revert('101');
  expect(state.jobs).toMatchObject([{ vmid: '100,101' }]);
});

test('names the jobs that the user may not change, and still locks the guest', async () => {
  const jobs: Job[] = [
    { id: 'nightly', vmid: '100' },
    { id: 'weekly', pool: 'prod' },
  ];
  const { state, warnings, notes, retire } = source(structuredClone(jobs), [], {
    isRoot: false,
    privileges: ['Pool.Allocate'],
  });
  expect((await notes()).map(({ level, message }) => `${level} ${message}`)).toEqual([
    expect.stringMatching(/^warning .*'nightly'.*Sys\.Modify/),
    expect.stringMatching(/^warning .*'weekly'.*\/vms/),
  ]);
  await retire('100');
  expect([state.jobs, state.pool, state.locks.get('100'), warnings.length]).toEqual([
    jobs,
    'prod',
    'migrate',
    2,
  ]);
});

test('imports the jobs and pools as they were before the cutovers', async () => {
  const { state, records, retire } = source([
    { id: 'both', vmid: '100,101' },
    { id: 'all', all: '1' },
    { id: 'pool', pool: 'prod' },
  ]);
  await retire('100');
  await retire('101');
  const imported = state.jobs.map(({ id = '', ...job }) =>
    Object.fromEntries(withRetiredGuests({ id, lines: Object.entries(job) }, records).lines),
  );
  expect(imported).toEqual([{ vmid: '100,101', enabled: '1' }, { all: '1' }, { pool: 'prod' }]);
  expect(withRetiredMembers('pool:prod:Main:102::\npool:test::::\n', records)).toBe(
    'pool:prod:Main:102,100::\npool:test::::\n',
  );
});
