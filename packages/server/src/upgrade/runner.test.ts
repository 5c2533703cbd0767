import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { markRestored, removeRestoreMark } from '../config-store/backup-files.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { type DataPaths, dataPaths } from '../host/paths.ts';
import { testServices } from '../node/testing/services.ts';
import { openRecord } from './record.ts';
import { UpgradeRunner } from './runner.ts';
import type { UpgradeStep } from './step.ts';

let paths: DataPaths;
let store: MemoryStore;
let runs: string[];
let hasQuorum: boolean;

beforeEach(async () => {
  paths = dataPaths(await mkdtemp(join(tmpdir(), 'ryokan-upgrade-')));
  store = new MemoryStore();
  runs = [];
  hasQuorum = true;
});
afterEach(async () => {
  vi.restoreAllMocks();
  await rm(paths.root, { recursive: true, force: true });
});

const step = (name: string, changes: UpgradeStep['changes']): UpgradeStep => ({
  name,
  changes,
  run: async (_services, { isUpgrade }) => void runs.push(isUpgrade ? `${name} upgrade` : name),
});
const both = [step('local', 'files'), step('shared', 'documents')];
const failing: UpgradeStep = { ...step('failing', 'files'), run: () => Promise.reject(new Error('broken')) };
const useOldFolder = () => writeFile(paths.configDb, '');
const setMembers = (...names: string[]) => {
  const nodes = Object.fromEntries(names.map((name) => [name, {}]));
  return store.commit([], [{ path: 'cluster.json', text: JSON.stringify({ nodes }) }]);
};

/** Does what the daemon does at its start. */
async function start(steps: readonly UpgradeStep[] = both): Promise<UpgradeRunner> {
  const services = testServices({ store, paths, membership: { catchUp: async () => {} } });
  const record = await openRecord(paths, steps, services.log);
  await useOldFolder();
  await removeRestoreMark(paths.root);
  const runner = new UpgradeRunner(services, steps, record, async () => hasQuorum);
  const stop = await runner.start();
  await runner.runDue();
  await stop();
  return runner;
}

it('runs each step once and in order on an upgraded node', async () => {
  await useOldFolder();
  await start();
  await start();
  expect(runs).toEqual(['local upgrade', 'shared upgrade']);
});

it('reports no upgrade on a new installation, except to the steps of a later release', async () => {
  await start();
  await start([...both, step('later', 'documents')]);
  expect(runs).toEqual(['local', 'shared', 'later upgrade']);
});

it('reports no upgrade after the first start of a new installation was interrupted', async () => {
  await expect(start([{ ...failing, isEssential: true }, ...both])).rejects.toThrow('broken');
  await start();
  expect(runs).toEqual(['local', 'shared']);
});

it('repeats the steps after a restore, as an upgrade only if the config predates them', async () => {
  await start();
  await markRestored(paths.root);
  await start();
  store = new MemoryStore();
  await markRestored(paths.root);
  await start();
  expect(runs.slice(2)).toEqual(['local', 'shared', 'local', 'shared upgrade']);
});

it('repeats the steps after a join without a restart', async () => {
  const runner = await start();
  await store.commit([], [{ path: 'upgrade-steps.json', text: null }]);
  await setMembers('pve1', 'pve2');
  await runner.runDue();
  await runner.runDue();
  expect(runs.slice(2)).toEqual(['local', 'shared upgrade']);
});

it('starts without a quorum, and changes the documents when there is one', async () => {
  await useOldFolder();
  await setMembers('pve1', 'pve2');
  hasQuorum = false;
  const runner = await start();
  expect(runs).toEqual(['local upgrade']);
  hasQuorum = true;
  await runner.runDue();
  expect(runs).toEqual(['local upgrade', 'shared upgrade']);
});

it('reports no upgrade of documents that another node has converted', async () => {
  await useOldFolder();
  await store.commit([], [{ path: 'upgrade-steps.json', text: '["shared"]' }]);
  await start();
  expect(runs).toEqual(['local upgrade', 'shared']);
});

it.each([
  ['fails', failing.run],
  ['asks to wait', async () => 'later' as const],
])('continues after a step that %s, and retries it after a minute', async (_title, firstRun) => {
  const run = vi.fn<UpgradeStep['run']>(async () => {}).mockImplementationOnce(firstRun);
  const runner = await start([{ ...failing, run }, ...both]);
  expect(runs).toEqual(['local', 'shared']);
  expect(run).toHaveBeenCalledTimes(1);
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 61_000);
  await runner.runDue();
  await runner.runDue();
  expect(run).toHaveBeenCalledTimes(2);
});
