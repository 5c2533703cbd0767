/** Checks or updates many guests of the cluster, with the permissions of the task's user. See README.md. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  guestUpdateCheck,
  guestUpdateInstall,
  type guestUpdatesRun,
} from '@ryokan/api/methods/guests/guest-updates.ts';
import { lxcStatusCurrent } from '@ryokan/api/methods/lxc/lxc.ts';
import { taskStatus, taskStop } from '@ryokan/api/methods/node/tasks.ts';
import { qemuStatusCurrent } from '@ryokan/api/methods/qemu/qemu.ts';
import { parseUpid } from '@ryokan/api/schema/upid.ts';
import { type AnyText, joinTexts, msg, textIn } from '@ryokan/api/text.ts';
import pLimit from 'p-limit';
import type { BackupServices } from '../backup/core/services.ts';
import { hasFeature } from '../cluster/features.ts';
import { type ClusterClient, clusterClient } from '../cluster/rpc/cluster-client.ts';
import { requireGuestOwner } from '../guests/core/guest-store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { loadGuest } from '../guests/guest.ts';
import { guestName } from '../guests/guest-name.ts';
import type { TaskContext } from '../tasks/task.ts';
import { retryWhile, waitUntil } from '../util/wait-until.ts';
import { kindOf, notRunning } from './check.ts';
import { hasForeignImages } from './permissions.ts';
import { lostRunUndo, type Outcome, outcomeText, sendReport } from './report.ts';
import { readState, unresolvedUpdate } from './state.ts';

export interface RunRequest extends Omit<ParamsOf<typeof guestUpdatesRun>, 'vms' | 'all'> {
  readonly vmids: readonly number[];
  /** The user or the job names the guests, so none may be skipped: one may be trying the update for the others. */
  readonly isListed: boolean;
  readonly jobId?: string;
}

const parallelChecks = 4;
/** A node's daemon may be away for this long, as during its own update. */
const outageSeconds = 900;
/** How long a request waits for this node's daemon. */
const daemonRestartMs = 60_000;

const foreignImages = msg`[patch.foreignImage] another user can choose the guest's images, so they are updated only if you name the guest`;

const noGuests = msg`[patch.noGuests] no guest is selected`;

const allSkipped = (): RyokanError =>
  new RyokanError('failed', msg`[patch.allSkipped] every selected guest was skipped. See the task log`);

/** The request has not reached a daemon, so it can be repeated. */
const isDaemonAway = (error: unknown): boolean =>
  error instanceof Error &&
  ['ECONNREFUSED', 'ENOENT'].includes(String((error as NodeJS.ErrnoException).code));

export class UpdateRun {
  private readonly client: ClusterClient;
  private readonly outcomes = new Map<number, Outcome>();
  private readonly uids: ReadonlyMap<number, string | undefined>;
  /** The update tasks that this run has started. */
  private readonly upids = new Set<string>();
  /** The guests whose update has started, but has no known end. */
  private readonly uncertain = new Set<number>();

  constructor(
    private readonly services: BackupServices,
    private readonly request: RunRequest,
    private readonly task: TaskContext,
  ) {
    const { signal, user } = task;
    this.client = clusterClient(services, { signal, user, retrySeconds: outageSeconds, pollMs: 500 });
    this.uids = new Map(request.vmids.map((vmid) => [vmid, currentIdentity(services.store, vmid)?.uid]));
  }

  /** Only finds the pending updates. Fails if a listed guest could not be checked, or if a job could check none. */
  async check(): Promise<void> {
    const { request, task } = this;
    if (request.vmids.length === 0) return task.warn(noGuests);
    const problems = await this.checkAll();
    for (const [vmid, problem] of problems) this.note(vmid, { kind: 'unknown', reason: problem });
    task.log(
      msg`[patch.checkedGuests] checked ${request.vmids.length - problems.size} of ${request.vmids.length} guests`,
    );
    const hasJobCheckedNone = request.jobId !== undefined && problems.size === request.vmids.length;
    if ((request.isListed || hasJobCheckedNone) && problems.size > 0)
      throw new RyokanError(
        'failed',
        msg`[patch.checkFailed] guests that could not be checked: ${problems.size}`,
      );
  }

  async update(): Promise<void> {
    const { services, request } = this;
    if (request.vmids.length === 0) return this.task.warn(noGuests);
    const order = request.vmids.toSorted(
      (a, b) => Number(this.isUnresolved(b)) - Number(this.isUnresolved(a)),
    );
    let failure: AnyText | undefined;
    this.task.undo(lostRunUndo, { job: request.jobId ?? '' });
    try {
      const problems = await this.checkAll();
      // A listed guest that cannot be updated stops the run before it changes any other.
      const blocked = order.find((vmid) => request.isListed && problems.has(vmid));
      for (const [index, vmid] of (blocked === undefined ? order : [blocked]).entries())
        await this.updateOne(vmid, index, problems.get(vmid));
      if (this.outcomes.values().every(({ kind }) => kind === 'skipped')) throw allSkipped();
    } catch (error) {
      failure = textOf(error);
      throw error;
    } finally {
      const outcomes = order.map((vmid) => [vmid, this.outcomes.get(vmid) ?? { kind: 'untouched' }] as const);
      await sendReport(services, { outcomes, failure, jobId: request.jobId });
      this.task.keep();
    }
  }

  private isUnresolved(vmid: number): boolean {
    return unresolvedUpdate(readState(this.services.store, vmid)) !== undefined;
  }

  /** Throws if the run must stop. `problem` is the reason why the guest could not be checked. */
  private async updateOne(vmid: number, index: number, problem: AnyText | undefined): Promise<void> {
    const { store } = this.services;
    const reason = problem ?? (await this.install(vmid, index));
    if (reason === undefined) return;
    const { last } = readState(store, vmid);
    const hasChanged = this.isUnresolved(vmid) || (last?.result !== 'ok' && this.upids.has(last?.upid ?? ''));
    const stops = this.request.isListed || hasChanged || this.uncertain.has(vmid);
    this.note(vmid, { kind: stops ? 'failed' : 'skipped', reason });
    if (stops)
      throw new RyokanError(
        'failed',
        msg`[patch.runStopped] the run has stopped at ${guestName(store, vmid)}: ${reason}`,
      );
  }

  private note(vmid: number, outcome: Outcome): void {
    this.outcomes.set(vmid, outcome);
    const line = outcomeText(this.services.store, vmid, outcome);
    // The task's error repeats a failure.
    if (outcome.kind === 'failed') return;
    // A guest that is stopped on purpose must not mark every run of a job.
    if ('reason' in outcome && outcome.reason !== notRunning) this.task.warn(line);
    else this.task.log(line);
  }

  /** Returns the reasons for the guests that could not be checked. */
  private async checkAll(): Promise<Map<number, AnyText>> {
    const { request, task } = this;
    const problems = new Map<number, AnyText>();
    const note = msg`[patch.checkingGuests] looking for updates`;
    task.log(note);
    let done = 0;
    await pLimit(parallelChecks).map(request.vmids, async (vmid) => {
      task.signal.throwIfAborted();
      try {
        const target = this.targetOf(vmid);
        if (!target.images) task.warn(joinTexts([guestName(this.services.store, vmid), foreignImages], ': '));
        if (await this.isStoppedSystem(vmid)) problems.set(vmid, notRunning);
        else
          await this.follow(
            vmid,
            await this.send(() => this.client.send(target.node, guestUpdateCheck, target)),
          );
      } catch (error) {
        task.signal.throwIfAborted();
        problems.set(vmid, textOf(error));
      }
      task.progress(++done / request.vmids.length, note);
    });
    await this.services.membership.catchUp();
    return problems;
  }

  /** Saves a task for each of what may be many stopped guests. */
  private async isStoppedSystem(vmid: number): Promise<boolean> {
    const { driver, node, config } = loadGuest(this.services, vmid);
    if (kindOf(config.properties) === 'application') return false;
    const method = driver.type === 'qemu' ? qemuStatusCurrent : lxcStatusCurrent;
    return (await this.send(() => this.client.getOnce(node, method, { node, vmid }))).status !== 'running';
  }

  /** Returns the reason if the guest was not updated. */
  private async install(vmid: number, index: number): Promise<AnyText | undefined> {
    const { services, request, task, client } = this;
    const { vmids, isListed: _isListed, jobId: _jobId, ...options } = request;
    const before = readState(services.store, vmid);
    const { count = 0, needsReboot = false } = before.packages?.found ?? {};
    try {
      const target = this.targetOf(vmid);
      const kind = kindOf(loadGuest(services, vmid).config.properties);
      const images = kind !== 'system' && target.images ? (before.images?.found?.length ?? 1) : 0;
      if (count + images > 0 || (needsReboot && options.reboot) || unresolvedUpdate(before)) {
        const name = guestName(services.store, vmid);
        task.log(msg`[patch.updatingGuest] updating ${name}`);
        const upid = await this.send(() =>
          client.send(target.node, guestUpdateInstall, { ...target, ...options }),
        );
        this.upids.add(upid);
        this.uncertain.add(vmid);
        await this.follow(vmid, upid, (fraction, note) =>
          task.progress((index + fraction) / vmids.length, joinTexts([name, note], ': ')),
        );
      }
    } catch (error) {
      task.signal.throwIfAborted();
      return textOf(error);
    }
    const after = readState(services.store, vmid);
    const kind = this.upids.has(after.last?.upid ?? '') ? 'updated' : 'current';
    this.note(vmid, { kind, packages: count, images: before.images?.found?.length ?? 0, after });
    return undefined;
  }

  /** The guest may have moved or been replaced since the run began. */
  private targetOf(vmid: number): { node: string; vmid: number; images: boolean } {
    const { services, request, task } = this;
    const { store, membership } = services;
    const { node } = requireGuestOwner(store, vmid);
    if (currentIdentity(store, vmid)?.uid !== this.uids.get(vmid))
      throw new RyokanError('state', msg`[task.vmidReused] VMID ${vmid} now belongs to another guest`);
    const member = node === services.settings.node ? undefined : membership.members?.nodes[node];
    if (member && !hasFeature(member, 'guest-updates'))
      throw new RyokanError(
        'state',
        msg`[patch.oldNode] node '${node}' cannot update guests. Upgrade it first`,
      );
    const kind = kindOf(loadGuest(services, vmid).config.properties);
    const images = kind === 'system' || request.isListed || !hasForeignImages(store, vmid, task.user);
    if (!images && kind === 'application') throw new RyokanError('forbidden', foreignImages);
    return { node, vmid, images };
  }

  private send<T>(request: () => Promise<T>): Promise<T> {
    const { signal } = this.task;
    return retryWhile(isDaemonAway, request, { intervalMs: 1000, timeoutMs: daemonRestartMs, signal });
  }

  /** Waits for a guest's task, passes on its warnings, and rejects with its error. */
  private async follow(vmid: number, upid: string, onProgress?: (fraction: number, note: AnyText) => void) {
    const { services, client, task } = this;
    const node = parseUpid(upid)?.node ?? '';
    const hasEnded = async () => {
      const status = await client.get(node, taskStatus, { node, upid });
      onProgress?.(status.progress ?? 0, textIn(status, 'note') ?? '');
      return status.status === 'stopped';
    };
    try {
      await waitUntil(hasEnded, { intervalMs: 100, maxIntervalMs: 1000, signal: task.signal });
    } finally {
      // The guest's task would keep the guest reserved. A node that does not respond ends it by its timeouts.
      if (task.signal.aborted)
        await clusterClient(services, { signal: AbortSignal.timeout(5000) })
          .send(node, taskStop, { node, upid })
          .catch(() => {});
    }
    await services.membership.catchUp();
    this.uncertain.delete(vmid);
    await client.waitForTask(upid, (text) =>
      task.warn(joinTexts([guestName(services.store, vmid), text], ': ')),
    );
  }
}
