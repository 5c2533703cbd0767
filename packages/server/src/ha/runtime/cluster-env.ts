/**
 * Production environment of the HA manager and agent, backed by the cluster's config store, the heartbeats in
 * etcd, and this node's guard and guests.
 */

import { uptime } from 'node:os';
import { messageOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { Fences } from '../../cluster/fencing/fences.ts';
import type { Beat, ResignationCause } from '../../cluster/fencing/keys.ts';
import { PeerLiveness } from '../../cluster/fencing/peer-liveness.ts';
import { clusterTls } from '../../cluster/pki/cluster-certificates.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import { parseSections } from '../../config-store/documents/section-document.ts';
import { EtcdClient } from '../../config-store/etcd/client.ts';
import type { Write } from '../../config-store/store.ts';
import { hasStandbyMark } from '../../guests/core/config/standby-mark.ts';
import {
  assertGuestUnlocked,
  claimPath,
  guestOwner,
  guestPath,
  lockOf,
} from '../../guests/core/guest-store.ts';
import { epochOf } from '../../guests/core/ha-start.ts';
import { handOver } from '../../guests/core/ownership.ts';
import { isGuestRunning } from '../../guests/drivers.ts';
import { fenceWritesFor } from '../../guests/due-fences.ts';
import { readStackRecord, readRecord as readUpdateRecord } from '../../guests/image-update-record.ts';
import { every } from '../../host/every.ts';
import { notify } from '../../notifications/outbox.ts';
import { markFinalRunsDue } from '../../replication/final-run.ts';
import { replicaAge } from '../../replication/jobs.ts';
import { type Configuration, haPaths, readConfiguration, sidOf, vmidOf } from '../configuration.ts';
import type { Ending, Env, Move, NodeFailure, NodeLiveness, Outcome, Revised, Sid, Work } from '../env.ts';
import { withoutSafeLock } from '../failover-locks.ts';
import { isShuttingDown } from '../kept-running.ts';
import { ManagerLock } from '../manager/manager-lock.ts';
import type { Load } from '../placement/load.ts';
import { preflight, startObstacle, type Target } from '../preflight.ts';
import { resignationText } from '../resignation/texts.ts';
import type { AgentStatus, ManagerStatus, NodeReadiness } from '../status.ts';
import { AgentLiveness } from './agent-liveness.ts';
import { retryDueFences } from './due-fences.ts';
import { failureEvent, sidWithName } from './failure-report.ts';
import { hasFencedStorage } from './fence-method.ts';
import { LocalGuardHost } from './guard-host.ts';
import { GuestActions } from './guest-actions.ts';
import { Protection } from './protection.ts';
import { ReadinessProbe } from './readiness.ts';
import { recordFailover } from './recoveries.ts';
import type { HaRuntimeServices } from './services.ts';
import { StatusReader } from './status-reader.ts';
import { stopStrayGuests } from './stray-guests.ts';

const author = 'ha';
/** A change of ownership triggers the check at once. */
const strayIntervalMs = 5000;
const dueFenceIntervalMs = 30_000;

export interface ClusterEnvParts {
  readonly services: HaRuntimeServices;
  /**
   * Returns whether the given node responds to requests from this node. Used for nodes that have not written
   * a heartbeat yet.
   */
  readonly isOnline: (node: string) => boolean;
  readonly hasQuorum: () => boolean;
  readonly load: () => Load;
  /** Called on any event that the manager or the agent may be waiting for. */
  readonly onChange: () => void;
}

export class ClusterEnv implements Env {
  readonly node: string;
  readonly protection: Protection;
  readonly fences: Fences;
  /** The reasons for which due storage fences have failed at their last attempt, by VMID. */
  failedFences: ReadonlyMap<number, AnyText> = new Map();
  private readonly services: HaRuntimeServices;
  private readonly liveness: PeerLiveness;
  private readonly guardHost: LocalGuardHost;
  private readonly lock: ManagerLock;
  private readonly work: GuestActions;
  private readonly probe: ReadinessProbe;
  private readonly agents = new AgentLiveness();
  private client: { readonly etcd: EtcdClient; readonly connection: string } | undefined;
  private cachedConfiguration: { readonly key: string; readonly value: Configuration } | undefined;
  private readonly statuses = new StatusReader();
  private end: Ending | undefined;
  private stopWatches: readonly (() => void)[] = [];

  constructor(private readonly parts: ClusterEnvParts) {
    this.services = parts.services;
    this.node = parts.services.settings.node;
    this.liveness = new PeerLiveness(parts.onChange);
    this.fences = new Fences(() => this.etcd(), this.liveness);
    this.guardHost = new LocalGuardHost(parts.services);
    this.protection = new Protection({
      host: this.guardHost,
      fences: this.fences,
      liveness: this.liveness,
      isSuspended: () => this.end !== undefined || this.managerStatus()?.value.disarm !== undefined,
    });
    this.lock = new ManagerLock(this.node, () => this.etcd(), this.liveness);
    this.work = new GuestActions(parts.services, parts.onChange);
    this.probe = new ReadinessProbe(parts.services);
  }

  open(): void {
    this.protection.open();
    void this.liveness.follow(() => this.etcd());
    const { store } = this.services;
    const timer = setInterval(() => this.observeAgents(), 1000).unref();
    const strays = every(
      'the check for guests of other nodes',
      strayIntervalMs,
      () => this.stopStrayGuests(),
      {
        log: this.services.log,
      },
    );
    const dueFences = every(
      'the retry of storage fences',
      dueFenceIntervalMs,
      async () => {
        if (this.hasQuorum()) this.failedFences = await retryDueFences(this.services);
      },
      { log: this.services.log },
    );
    this.stopWatches = [
      () => void dueFences.stop(),
      () => void strays.stop(),
      store.watch('vmlist/', strays.trigger),
      () => clearInterval(timer),
      store.watch('ha/', () => this.parts.onChange()),
      // Watch the status reports of the agents.
      store.watch('nodes/', (changes) => {
        if (changes.some(({ path }) => path.endsWith('/lrm_status'))) this.parts.onChange();
      }),
    ];
  }

  private stopStrayGuests(): Promise<void> {
    return stopStrayGuests({
      services: this.services,
      mayStop: () => this.hasQuorum() && !['frozen', 'killing'].includes(this.protection.guard?.phase ?? ''),
      confirmedOwner: (vmid) => this.fences.ownerOf(vmid),
    });
  }

  close(): void {
    this.protection.close();
    this.liveness.close();
    for (const stop of this.stopWatches) stop();
    this.client?.etcd.close();
  }

  /**
   * Announces that the node is about to shut down, which the agent reads through `ending`. Pass undefined if
   * the shutdown was canceled.
   */
  prepareEnd(end: Ending | undefined): void {
    this.end = end;
    this.parts.onChange();
  }

  /**
   * Releases the protection as the last step of a shutdown. The watchdog must not be armed when the machine
   * goes down.
   */
  async endProtection(): Promise<boolean> {
    return this.protection.release(this.runsServices());
  }

  /** Returns whether any HA guest is running on this node. */
  runsServices = (): boolean => [...this.configuration().services.keys()].some((sid) => this.isRunning(sid));

  now = (): number => uptime();
  date = (): number => Math.floor(Date.now() / 1000);
  hasQuorum = (): boolean => this.parts.hasQuorum();

  managerStatus(): Revised<ManagerStatus> | undefined {
    return this.statuses.manager(this.services.store);
  }

  agentStatus = (node: string): AgentStatus | undefined => this.statuses.agent(this.services.store, node);

  configuration(): Configuration {
    const { store } = this.services;
    const documents = {
      resources: store.get(haPaths.resources)?.text,
      rules: store.get(haPaths.rules)?.text,
      groups: store.get(haPaths.groups)?.text,
      crs: datacenterOption(store, 'crs'),
      ha: datacenterOption(store, 'ha'),
    };
    const nodeOf = (sid: string) => guestOwner(store, vmidOf(sid))?.node;
    const sids = parseSections(documents.resources ?? '').flatMap((section) => sidOf(section) ?? []);
    const key = JSON.stringify([documents, sids.map(nodeOf)]);
    if (this.cachedConfiguration?.key !== key)
      this.cachedConfiguration = { key, value: readConfiguration(documents, nodeOf) };
    return this.cachedConfiguration.value;
  }

  log(level: 'info' | 'warning' | 'error', text: string): void {
    const { log } = this.services;
    log[level === 'warning' ? 'warn' : level]({ part: 'ha' }, text);
  }

  nodes(): NodeLiveness[] {
    const members = Object.keys(this.services.membership.members?.nodes ?? { [this.node]: undefined });
    return members.map((name) => ({
      name,
      online: this.isOnline(name),
      isAgentDown: this.isAgentDown(name),
      hasResigned: this.resignationOf(name) !== undefined,
      isConnected: name === this.node || this.parts.isOnline(name),
    }));
  }

  private isAgentDown = (node: string): boolean => this.agents.isDown(node, this.now());

  private observeAgents(): void {
    const { store, membership } = this.services;
    if (!this.hasQuorum() || !store.get(haPaths.managerStatus)) return this.agents.reset();
    for (const name of Object.keys(membership.members?.nodes ?? {})) {
      const isConnected = name === this.node || this.parts.isOnline(name);
      this.agents.observe(name, store.get(agentPath(name))?.revision ?? 0, isConnected, this.now());
    }
  }

  private isOnline(name: string): boolean {
    if (!this.isClustered) return name === this.node;
    return this.liveness.isOnline(name) ?? (name === this.node || this.parts.isOnline(name));
  }

  async holdManagerLock(): Promise<boolean> {
    if (!this.isClustered) return true;
    return this.lock.hold();
  }

  releaseManagerLock = (): Promise<void> => this.lock.release();

  isFenced = (node: string): boolean => this.liveness.fences.has(node);

  resignationOf = (node: string): ResignationCause | undefined => this.liveness.resignationOf(node)?.cause;
  isReleased = (sid: Sid, node: string): boolean =>
    this.liveness.resignationOf(node)?.released.includes(vmidOf(sid)) ?? false;
  hasLeftCleanly = (node: string): boolean => this.liveness.fences.get(node)?.by === node;
  hasReturned = (node: string): boolean => this.liveness.hasReturned(node);
  isCutOff = (): boolean => this.beatOf(this.node)?.isCutOff === true;
  fenceBlockers = (node: string): string[] => this.liveness.fenceBlockers(node);
  fenceGrace = (): number => this.liveness.graceSeconds();
  endFenceGrace = (): void => void this.fences.endGrace();
  /** Returns the last heartbeat of a node, which states its timeouts. */
  beatOf = (node: string): Beat | undefined => this.liveness.beats.get(node)?.beat;

  commands = (): readonly string[] => lines(this.services.store.get(haPaths.commands)?.text);

  async writeManagerStatus(
    status: ManagerStatus,
    revision: number,
    handledCommands: number,
  ): Promise<boolean> {
    if (this.isClustered && !this.lock.isHeld) return false;
    const { store } = this.services;
    const queue = store.get(haPaths.commands);
    const rest = lines(queue?.text).slice(handledCommands);
    const queueWrites: Write[] =
      handledCommands === 0
        ? []
        : [{ path: haPaths.commands, text: rest.length === 0 ? null : `${rest.join('\n')}\n` }];
    const conditions = [
      { path: haPaths.managerStatus, revision },
      ...(queueWrites.length === 0 ? [] : [{ path: haPaths.commands, revision: queue?.revision ?? 0 }]),
    ];
    return this.commit(conditions, [
      { path: haPaths.managerStatus, text: `${JSON.stringify(status)}\n` },
      ...queueWrites,
    ]);
  }

  /**
   * Takes over a guest from a fenced node in two transactions. The first transaction confirms that the node
   * is still fenced. The second moves the guest, provided that the guest's epoch is unchanged. If the node
   * comes back in between and starts the guest, the epoch changes and the second transaction fails.
   */
  async takeOver({ sid, from, to, epoch, isArrival }: Parameters<Env['takeOver']>[0]): Promise<boolean> {
    const { store } = this.services;
    const vmid = vmidOf(sid);
    const owner = guestOwner(store, vmid);
    if (owner?.node !== from || epochOf(store, vmid) !== epoch) return false;
    const refusal = await this.fences.confirm({ vmid, from, to, isArrival });
    if (refusal !== undefined) this.log('warning', `'${sid}' was not taken over: ${refusal}`);
    if (refusal !== undefined || epochOf(store, vmid) !== epoch) return false;
    try {
      const config = store.get(guestPath(owner.type, from, vmid));
      const relatedWrites = config ? fenceWritesFor(store, vmid, owner.type, config.text) : [];
      await handOver(store, { type: owner.type, vmid, from, to, relatedWrites }, author, (file) =>
        withoutSafeLock(store, vmid, file),
      );
      return true;
    } catch (error) {
      this.log('warning', `'${sid}' was not taken over: ${messageOf(error)}`);
      return false;
    }
  }

  reportFailure(failure: NodeFailure): void {
    // Do not report a node that fenced itself, because that means it shut down cleanly.
    if (this.hasLeftCleanly(failure.node)) return;
    recordFailover(this.services.store, failure).catch((error: unknown) =>
      this.log('warning', `the failover of node '${failure.node}' was not recorded: ${messageOf(error)}`),
    );
    const event = failureEvent(failure, Date.now(), (sid) => sidWithName(this.services.store, sid));
    notify(this.services, event).catch((error: unknown) =>
      this.log('warning', `nobody was told of the failure of node '${failure.node}': ${messageOf(error)}`),
    );
  }

  epoch = (sid: Sid): number => epochOf(this.services.store, vmidOf(sid));
  load = (): Load => this.parts.load();

  async reassign({ sid, from, to, epoch }: Move): Promise<boolean> {
    const { store } = this.services;
    const vmid = vmidOf(sid);
    const owner = guestOwner(store, vmid);
    if (owner?.node !== from || epochOf(store, vmid) !== epoch) return false;
    try {
      // The transaction compares the epoch that was just read. The node's tasks may be alive, so a lock stays.
      await handOver(store, { type: owner.type, vmid, from, to }, author, (file) => {
        if (file.properties.lock !== 'suspended') assertGuestUnlocked(file.properties, owner.type);
        // A scheduled snapshot sets no lock. An incomplete one from before the recovery has no task anymore.
        const isChanged =
          store.get(guestPath(owner.type, from, vmid))?.revision !== store.get(claimPath(vmid))?.revision;
        if (isChanged && Object.values(file.snapshots).some(({ snapstate }) => snapstate))
          assertGuestUnlocked({ lock: 'snapshot' }, owner.type);
        return file;
      });
      return true;
    } catch (error) {
      this.log('warning', `'${sid}' was not taken over: ${messageOf(error)}`);
      return false;
    }
  }

  blockingReason(sid: Sid, node: string): AnyText | undefined {
    const { node: owner, state } = this.configuration().services.get(sid) ?? {};
    if (owner === undefined || owner === node) return undefined;
    const isUnstarted = this.managerStatus()?.value.service_status[sid]?.unstarted_epoch === this.epoch(sid);
    if (this.isOnline(owner) && !isUnstarted && !this.isReleased(sid, owner))
      return preflight(this.services, vmidOf(sid), this.target(node), 'migration');
    // Nothing is gained by giving up the newest writes of a guest that is not going to start.
    if (state !== 'started' && this.hasLeftCleanly(owner) && this.replicaAge(sid, node) !== undefined)
      return msg`[ha.waitsForOwnDisks] it is stopped, and its newest data is on node '${owner}'`;
    return this.recoveryBlockingReason(sid, node);
  }

  startObstacle(sid: Sid): AnyText | undefined {
    const owner = guestOwner(this.services.store, vmidOf(sid))?.node;
    return owner && startObstacle(this.services, vmidOf(sid), this.target(owner));
  }

  startHold = (sid: Sid): AnyText | undefined => this.services.startHold?.(vmidOf(sid));

  hasStandbyMark = (sid: Sid): boolean => hasStandbyMark(this.services.store, vmidOf(sid));

  reliesOnStorageFence = (sid: Sid): boolean => hasFencedStorage(this.services, vmidOf(sid));

  replicaAge(sid: Sid, node: string): number | undefined {
    const ageMs = replicaAge(this.services.store, vmidOf(sid), node, []);
    return ageMs && Math.round(ageMs / 1000);
  }

  /** Like `blockingReason`, but assumes that the guest's node has failed. */
  recoveryBlockingReason = (sid: Sid, node: string): AnyText | undefined =>
    preflight(this.services, vmidOf(sid), this.target(node), 'recovery');

  private target(node: string): Target {
    const reported = this.agentStatus(node)?.readiness;
    const cause = this.resignationOf(node);
    const problem = cause && withTexts({ problem: resignationText(node, cause) });
    return { node, isAgentDown: this.isAgentDown(node), readiness: reported && { ...reported, ...problem } };
  }

  isGuardedOn = (sid: Sid, node: string): boolean => this.liveness.guarded(node).has(vmidOf(sid));

  readiness = (): NodeReadiness => ({
    ...this.probe.current(this.protection.blockingReason),
    unfreezable: this.guardHost.unfreezable,
    ...(this.guardHost.hasGuestsOnNfs ? { hasGuestsOnNfs: true } : {}),
  });

  writeAgentStatus = (status: AgentStatus): Promise<boolean> =>
    this.commit([], [{ path: agentPath(this.node), text: `${JSON.stringify(status)}\n` }]);

  async holdProtection(): Promise<boolean> {
    return !this.isClustered || this.protection.hold();
  }

  isGuarded = (sid: Sid): boolean => !this.isClustered || this.liveness.guarded(this.node).has(vmidOf(sid));

  async releaseProtection(keepGuestsRunning: boolean): Promise<boolean> {
    if (!this.isClustered) return true;
    // This release fences the node, and the manager recovers its guests at once. By then, it must know that
    // their replicas lack the last writes.
    if (this.end !== undefined && !keepGuestsRunning && this.protection.guard !== undefined) {
      try {
        await markFinalRunsDue(this.services);
      } catch (error) {
        this.log('warning', `the replicas could not be marked as outdated: ${messageOf(error)}`);
        return false;
      }
    }
    return this.protection.release(keepGuestsRunning);
  }

  ending = (): Ending | undefined => this.end;

  isRunning(sid: Sid): boolean {
    const vmid = vmidOf(sid);
    return isGuestRunning(this.services.paths, vmid);
  }

  /**
   * The lock of a hibernated VM does not count, because a start resumes the VM. An image update counts, because it
   * stops and starts the container itself, and an exit of the new program must not use up the retries. So does the
   * change of a stack, unless it has given way to the node's shutdown.
   */
  isLocked = (sid: Sid): boolean =>
    ![undefined, 'suspended'].includes(lockOf(this.services, vmidOf(sid))) ||
    readUpdateRecord(this.services.paths, vmidOf(sid)) !== undefined ||
    (readStackRecord(this.services.paths, vmidOf(sid)) !== undefined && !isShuttingDown(this.services.paths));
  begin = (work: Work): void => this.work.begin(work);
  outcome = (id: string): Outcome | undefined => this.work.outcome(id);

  private get isClustered(): boolean {
    return this.services.membership.members !== undefined;
  }

  /** Returns HA's dedicated etcd client. The client is recreated when the members or certificates change. */
  private etcd(): EtcdClient | undefined {
    const { endpoints, connection } = this.services.membership.link;
    if (!this.isClustered || endpoints.length === 0) return undefined;
    if (this.client?.connection !== connection) {
      this.client?.etcd.close();
      this.client = { etcd: new EtcdClient(endpoints, clusterTls(this.services.paths)), connection };
    }
    return this.client.etcd;
  }

  private async commit(
    conditions: Parameters<HaRuntimeServices['store']['commit']>[0],
    writes: readonly Write[],
  ): Promise<boolean> {
    try {
      await this.services.store.commit(conditions, writes, { author });
      return true;
    } catch {
      return false;
    }
  }
}

const agentPath = (node: string): string => catalog.haAgentStatus.path(node);
const lines = (text: string | undefined): string[] => (text ?? '').split('\n').filter(Boolean);
