/**
 * A guard process on a simulated node. It runs the real heartbeat code. The guard itself is a C program
 * (packages/guard/main.c), so its phases are modeled here, with freezes and kills that always succeed at once.
 */
import type { GuardStatus } from '../../cluster/fencing/guard.ts';
import { Heartbeat } from '../../cluster/fencing/heartbeat.ts';
import { limits, type ResignationCause } from '../../cluster/fencing/keys.ts';
import { PeerLiveness } from '../../cluster/fencing/peer-liveness.ts';
import { vmidOf } from '../configuration.ts';
import type { SimulatedEtcd } from './simulated-etcd.ts';
import type { World } from './world.ts';

/** Enough turns of the microtask queue for a heartbeat to process its response. */
const turnsPerResponse = 12;
/** Enough for a proof of ownership that reads the history of a claim. */
const turnsPerProof = 40;

/** Time that cluster/fencing/disk-probe.ts takes at most to notice I/O errors. */
const diskProbeSeconds = 15;
/** Shorter than in the real probe, so that more recoveries meet other faults. Safety does not depend on it. */
const diskRecoverySeconds = 20;

export class SimulatedGuard {
  private phase: GuardStatus['phase'] = 'waiting';
  private guests: ReadonlySet<number> | undefined;
  private lastSent = Number.NEGATIVE_INFINITY;
  /** The epoch of each frozen guest. */
  private readonly frozen = new Map<string, number | undefined>();
  private notBefore = Number.NEGATIVE_INFINITY;
  private mustRejoin = false;
  private resignation: ResignationCause | undefined;
  /** Revision of a fence whose taken guests are gone. */
  private released: number | undefined;
  /** True while a heartbeat is being sent. Only the responses to heartbeats are delayed. */
  private isSending = false;
  private readonly delayed: { readonly at: number; readonly deliver: () => void }[] = [];
  /** Applied in `tick`, so that a violated invariant fails the simulation. */
  private readonly thaws: (() => void)[] = [];
  private heartbeat: Heartbeat;

  constructor(
    private readonly node: string,
    private readonly world: World,
    private readonly etcd: SimulatedEtcd,
  ) {
    this.heartbeat = this.startHeartbeat();
    etcd.receivers.set(node, (packet) => this.heartbeat.receive(packet));
  }

  private startHeartbeat(): Heartbeat {
    const { node, world, etcd } = this;
    const clock = () => world.time * 1000;
    const client = etcd.client(node, (timeout) => this.delay(timeout));
    const voters = world.voters;
    return new Heartbeat({
      node,
      rules: () => ({ beat: limits, voters }),
      isCutOff: () => voters.length === 1 && !world.node(node).network,
      hasDiskFailed: () => world.time - (world.node(node).diskFailedAt ?? world.time) >= diskProbeSeconds,
      isDiskStable: () =>
        world.time - (world.node(node).diskRecoveredAt ?? world.time) >= diskRecoverySeconds,
      sendPacket: (peer, packet) => etcd.sendPacket(node, peer, packet),
      client: () => client,
      liveness: new PeerLiveness(undefined, clock),
      clock: () => BigInt(Math.round(clock())) * 1_000_000n,
      uptime: clock,
      guard: {
        sent: (at, _deadlineMs, revision) => this.onSent(Number(at) / 1e9, revision),
        thaw: (at, _deadlineMs, revision, { proven }) =>
          void this.thaws.push(() => this.onSent(Number(at) / 1e9, revision, proven)),
        acknowledged: (at) =>
          this.phase === 'alive' ? this.onSent(Number(at) / 1e9) : this.heartbeat.expire(),
        // The deadline never changes here. cluster/fencing/protocol.test.ts varies it.
        limit: () => {},
        kill: (vmids) => this.kill(vmids),
        fenced: (vmids) => this.onFenced(vmids),
        release: (revision, vmids) => this.onRelease(revision, vmids),
        resign: (cause) => this.resign(cause),
        log: (line) => world.log('info', `${node}/guard`, line),
      },
    });
  }

  get status(): GuardStatus {
    return {
      phase: this.phase === 'alive' && this.resignation ? 'resigned' : this.phase,
      heartbeatAge: (this.world.time - this.lastSent) * 1000,
      guests: this.guests?.size ?? 0,
      watchdog: 'simulated',
      timeout: limits.watchdog,
      problem: '',
      resetLastTime: false,
      realtime: true,
      locked: true,
      frozenAt: 0,
      frozenUntil: 0,
      holdsNfs: false,
    };
  }

  get isFencedByUser(): boolean {
    return this.resignation === 'fenced';
  }

  /** Runs what the guard and its heartbeat process do once per second. */
  async tick(): Promise<void> {
    const { world, heartbeat } = this;
    for (const response of this.delayed.splice(0)) {
      if (response.at > world.time) this.delayed.push(response);
      else {
        response.deliver();
        for (let turn = 0; turn < turnsPerResponse; turn++) await undefined;
      }
    }
    if (this.phase === 'alive' && world.time - this.lastSent >= limits.deadline) this.freeze();
    if (this.phase === 'idle') this.kill(this.guests ?? []);
    this.isSending = true;
    const beat = heartbeat.beat();
    this.isSending = false;
    if (this.etcd.latency === 0) await beat;
    for (let turn = 0; this.phase === 'frozen' && turn < turnsPerProof; turn++) await undefined;
    for (const thaw of this.thaws.splice(0)) thaw();
    if (this.mustRejoin) await heartbeat.rejoin();
    this.mustRejoin = false;
    const { released } = this;
    this.released = undefined;
    if (released !== undefined) await heartbeat.released(released);
    await heartbeat.fenceSilent();
  }

  setGuests(vmids: readonly number[]): void {
    if (this.phase === 'frozen') return;
    this.guests = new Set(vmids);
    if (this.phase === 'alive') this.heartbeat.guard(vmids.join(' '));
  }

  /** Returns whether the guard has exited. */
  async end(mode: 'fenced' | 'open'): Promise<boolean> {
    if (this.phase === 'frozen') return false;
    if (mode === 'fenced' && this.running(this.guests ?? []).length > 0) return false;
    if ((await this.heartbeat.end(mode)) || mode === 'fenced') return true;
    this.heartbeat = this.startHeartbeat();
    return false;
  }

  private delay(timeout: number): Promise<void> | undefined {
    const { latency } = this.etcd;
    if (!this.isSending || latency === 0) return undefined;
    if (latency > timeout) return Promise.reject(new Error('no answer in time'));
    return new Promise((deliver) => this.delayed.push({ at: this.world.time + latency, deliver }));
  }

  private onSent(sent: number, revision = 0, proven?: readonly number[]): void {
    if (this.phase === 'frozen' && !proven) return;
    if (sent < this.notBefore || this.world.time - sent >= limits.deadline) return;
    this.lastSent = Math.max(this.lastSent, sent);
    if (!this.guests) return;
    if (revision > 0) this.heartbeat.running(revision);
    if (this.phase !== 'alive') {
      this.phase = 'alive';
      this.thaw(proven ?? []);
      this.setGuests([...this.guests]);
    }
    if (revision === 0 || !this.resignation) return;
    const running = this.running(this.guests).map(vmidOf);
    const released = [...this.guests].filter((vmid) => !running.includes(vmid));
    this.heartbeat.resigned({ cause: this.resignation, asOf: revision, released });
  }

  private resign(cause: ResignationCause): void {
    if (this.resignation === 'fenced' || this.resignation === cause) return;
    this.resignation = cause;
    this.world.log('error', `${this.node}/guard`, `resigning: ${cause}`);
    if (cause === 'disk' || this.phase === 'waiting') return;
    this.phase = 'idle';
    this.frozen.clear();
    this.kill(this.guests ?? []);
  }

  private freeze(): void {
    const { world, node } = this;
    for (const sid of this.running(this.guests ?? [])) {
      world.log('warning', `${node}/guard`, `freezing ${sid}`);
      world.frozen.add(`${sid}@${node}`);
      this.frozen.set(sid, world.documents.epochs[sid]);
    }
    this.phase = this.frozen.size > 0 ? 'frozen' : 'idle';
    if (this.phase === 'frozen') this.heartbeat.freeze([...this.frozen.keys()].map(vmidOf).join(' '));
  }

  private thaw(proven: readonly number[]): void {
    const { world, node } = this;
    this.kill([...this.frozen.keys()].map(vmidOf).filter((vmid) => !proven.includes(vmid)));
    for (const [sid, epoch] of this.frozen) {
      if (!world.isRunning(sid, node)) continue;
      if (world.documents.epochs[sid] !== epoch) throw new Error(`${node} thawed ${sid} after a takeover`);
      world.log('info', `${node}/guard`, `thawing ${sid}`);
      world.run(sid, node);
    }
    this.frozen.clear();
  }

  private onFenced(vmids: readonly number[]): void {
    if (this.phase !== 'waiting') this.phase = 'idle';
    this.frozen.clear();
    this.kill(this.phase === 'idle' ? [...vmids, ...(this.guests ?? [])] : vmids);
    this.mustRejoin = true;
  }

  private onRelease(revision: number, vmids: readonly number[]): void {
    if (this.phase !== 'frozen') return this.onFenced(vmids);
    const { notBefore } = this;
    this.kill(vmids);
    this.notBefore = notBefore;
    this.released = revision;
  }

  private kill(vmids: Iterable<number>): void {
    for (const sid of this.running(vmids)) {
      this.notBefore = this.world.time;
      this.world.log('error', `${this.node}/guard`, `killing ${sid}`);
      this.world.kill(sid, this.node);
    }
  }

  private running(vmids: Iterable<number>): string[] {
    const listed = new Set(vmids);
    return [...this.world.running.keys()].filter(
      (sid) => listed.has(vmidOf(sid)) && this.world.isRunning(sid, this.node),
    );
  }
}
