/** @module-tag safety */
import { afterEach, expect, test, vi } from 'vitest';
import { updateBackupState } from '../backup/core/guest-state.ts';
import { ClusterClient } from '../cluster/rpc/cluster-client.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { hasStandbyMark } from '../guests/core/config/standby-mark.ts';
import { testServices, testTask } from '../node/testing/services.ts';
import { invitePartner } from './partners.ts';
import { releasedGuests, releaseGuests } from './release.ts';
import { receiveReport } from './reports.ts';

afterEach(() => void vi.restoreAllMocks());

const vmids = [100, 101, 102];
type Request = { readonly vmid?: number; readonly vms?: readonly number[] };
type Subtask = 'shutdown' | 'backup' | 'start';

/** A main site whose daemon is simulated. Guest 102 is stopped. A subtask takes effect when it is awaited. */
class MainSite {
  readonly services = testServices();
  readonly running = new Set([100, 101]);
  readonly abort = new AbortController();
  readonly stoppedTasks: string[] = [];
  /** Is called when a subtask has been started. */
  onSubtask = async (_subtask: Subtask): Promise<unknown> => undefined;
  failsBackups = false;
  private readonly pending = new Map<string, () => Promise<void>>();
  private stepsLeft = Number.POSITIVE_INFINITY;
  private backups = 0;

  static async make(): Promise<MainSite> {
    vi.restoreAllMocks();
    const site = new MainSite();
    const { store } = site.services;
    const documents = vmids.flatMap((vmid) => [
      { path: catalog.guestClaim.path(vmid), text: 'qemu pve1\n' },
      { path: catalog.vmConfig.path('pve1', vmid), text: `meta: uid=u${vmid}\n` },
    ]);
    await store.commit([], documents);
    await invitePartner(store, 'dr', { storages: ['vault'], withoutAnswer: 'wait' }, 'test');
    site.intercept();
    return site;
  }

  get state() {
    const { store } = this.services;
    return {
      running: [...this.running].sort(),
      locked: vmids.filter((vmid) => hasStandbyMark(store, vmid)),
      released: releasedGuests(store, 'dr').map(({ uid, wasStopped }) => [uid, wasStopped]),
    };
  }

  /** The worker dies after `steps` commits and requests. Its subtasks run to their end. */
  async release(steps = Number.POSITIVE_INFINITY): Promise<'done' | 'failed' | 'killed'> {
    this.stepsLeft = steps;
    const plan = { site: 'dr', vmids, storage: 'vault' };
    const task = testTask({ signal: this.abort.signal });
    const outcome = await releaseGuests(this.services, plan, new Set(), task).then(
      () => 'done' as const,
      () => (this.stepsLeft < 0 ? 'killed' : 'failed'),
    );
    this.stepsLeft = Number.POSITIVE_INFINITY;
    for (const upid of this.pending.keys()) await this.finish(upid).catch(() => {});
    return outcome;
  }

  private step(): void {
    if (--this.stepsLeft < 0) throw new Error('killed');
  }

  private async finish(upid: string): Promise<void> {
    const work = this.pending.get(upid);
    this.pending.delete(upid);
    await work?.();
  }

  private async effect(subtask: Subtask, { vms = [] }: Request): Promise<void> {
    const { store } = this.services;
    if (subtask === 'shutdown') for (const vmid of vms) this.running.delete(vmid);
    if (subtask === 'start') for (const vmid of vms) if (!hasStandbyMark(store, vmid)) this.running.add(vmid);
    if (subtask !== 'backup') return;
    if (this.failsBackups) throw new Error('no space');
    const time = ++this.backups;
    for (const vmid of vmids) {
      const volume = `vault:backup/vm/${vmid}/2026-01-01T00:00:0${time}Z`;
      await updateBackupState(store, vmid, { backup: { time, volume } });
    }
  }

  private intercept(): void {
    const site = this;
    const { store } = this.services;
    const commit = store.commit.bind(store);
    vi.spyOn(store, 'commit').mockImplementation(async (...args) => {
      this.step();
      return commit(...args);
    });
    vi.spyOn(ClusterClient.prototype, 'getOnce').mockImplementation(async (_node, _method, params) => {
      this.step();
      return { status: this.running.has((params as Request).vmid ?? 0) ? 'running' : 'stopped' };
    });
    vi.spyOn(ClusterClient.prototype, 'send').mockImplementation(async (_node, { path, verb }, params) => {
      this.step();
      if (verb === 'DELETE') return void this.stoppedTasks.push((params as { upid: string }).upid);
      const subtask = (['shutdown', 'start'] as const).find((name) => path.endsWith(name)) ?? 'backup';
      this.pending.set(subtask, () => this.effect(subtask, params as Request));
      await this.onSubtask(subtask);
      return subtask;
    });
    vi.spyOn(ClusterClient.prototype, 'waitForTask').mockImplementation(async function (
      this: ClusterClient,
      upid,
    ) {
      site.step();
      // Rejects if the client's signal is aborted.
      await this.pause(0);
      await site.finish(upid);
    });
  }
}

const before = { running: [100, 101], locked: [], released: [] };
const released = {
  running: [],
  locked: vmids,
  released: [
    ['u100', false],
    ['u101', false],
    ['u102', true],
  ],
};

test('can be repeated after its worker has died at any step, and never stops an unlocked guest', async () => {
  for (let steps = 0; ; steps++) {
    const site = await MainSite.make();
    const outcome = await site.release(steps);
    const { running, locked } = site.state;
    expect([...running, ...locked], `step ${steps}`).toEqual(expect.arrayContaining(before.running));
    if (outcome === 'killed') await site.release();
    expect(site.state, `step ${steps}`).toEqual(released);
    if (outcome === 'done') return expect(steps).toBeGreaterThan(10);
  }
});

test('starts the guests that a killed release has stopped if its repetition fails', async () => {
  for (let steps = 0; ; steps++) {
    const site = await MainSite.make();
    site.failsBackups = true;
    let hasBegunBackup = false;
    site.onSubtask = async (subtask) => (hasBegunBackup ||= subtask === 'backup');
    await site.release(steps);
    const isLast = hasBegunBackup;
    expect([await site.release(), site.state], `step ${steps}`).toEqual(['failed', before]);
    if (isLast) return;
  }
});

test('leaves released guests locked if a later release fails', async () => {
  const site = await MainSite.make();
  await site.release();
  site.failsBackups = true;
  expect([await site.release(), site.state]).toEqual(['failed', released]);
});

test('does not unlock a guest that the second site has taken over during a failed release', async () => {
  const site = await MainSite.make();
  const report = (active: string) =>
    receiveReport(site.services.store, 'dr', { standby: '', active }, 'test', async () => ['u100']);
  site.failsBackups = true;
  site.onSubtask = (subtask) => report(subtask === 'shutdown' ? 'u100:1' : '');
  await site.release();
  expect(site.state).toEqual({ running: [101], locked: [100], released: [] });
});

test.each([
  ['shutdown', []],
  ['backup', ['backup']],
])('starts the guests again if it is canceled during the %s', async (when, stoppedTasks) => {
  const site = await MainSite.make();
  site.onSubtask = async (subtask) => subtask === when && site.abort.abort();
  expect([await site.release(), site.state, site.stoppedTasks]).toEqual(['failed', before, stoppedTasks]);
});
