/**
 * A guard process on a simulated node. It runs the real heartbeat code. The guard itself is a C program
 * (packages/guard/main.c), so its phases are modeled here, with kills that always succeed at once.
 */
import type { GuardStatus } from '../../cluster/fencing/guard.ts';
import { Heartbeat } from '../../cluster/fencing/heartbeat.ts';
import { limits } from '../../cluster/fencing/keys.ts';
import { PeerLiveness } from '../../cluster/fencing/peer-liveness.ts';
import { vmidOf } from '../configuration.ts';
import type { SimulatedEtcd } from './simulated-etcd.ts';
import type { World } from './world.ts';

/** Enough turns of the microtask queue for a heartbeat to process its response. */
const turnsPerResponse = 12;

export class SimulatedGuard {
  private phase: GuardStatus['phase'] = 'waiting';
  private guests: ReadonlySet<number> | undefined;
  private lastSent = Number.NEGATIVE_INFINITY;
  private notBefore = Number.NEGATIVE_INFINITY;
  private mustRejoin = false;
  /** True while a heartbeat is being sent. Only the responses to heartbeats are delayed. */
  private isSending = false;
  private readonly delayed: { readonly at: number; readonly deliver: () => void }[] = [];
  private readonly heartbeat: Heartbeat;

  constructor(
    private readonly node: string,
    private readonly world: World,
    private readonly etcd: SimulatedEtcd,
  ) {
    const clock = () => world.time * 1000;
    const client = etcd.client(node, (timeout) => this.delay(timeout));
    this.heartbeat = new Heartbeat({
      node,
      beat: limits,
      client: () => client,
      liveness: new PeerLiveness(undefined, clock),
      clock: () => BigInt(Math.round(clock())) * 1_000_000n,
      uptime: clock,
      guard: {
        sent: (at) => this.onSent(Number(at) / 1e9),
        fenced: (vmids) => this.onFenced(vmids),
        log: (line) => world.log('info', `${node}/guard`, line),
      },
    });
  }

  get status(): GuardStatus {
    return {
      phase: this.phase,
      heartbeatAge: (this.world.time - this.lastSent) * 1000,
      guests: this.guests?.size ?? 0,
      watchdog: 'simulated',
      timeout: limits.watchdog,
      problem: '',
      resetLastTime: false,
      realtime: true,
      locked: true,
    };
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
    if (this.phase === 'alive' && world.time - this.lastSent >= limits.deadline) this.phase = 'idle';
    if (this.phase === 'idle') this.kill(this.guests ?? []);
    this.isSending = true;
    const beat = heartbeat.beat();
    this.isSending = false;
    if (this.etcd.latency === 0) await beat;
    if (this.mustRejoin) await heartbeat.rejoin();
    this.mustRejoin = false;
    await heartbeat.fenceSilent();
  }

  setGuests(vmids: readonly number[]): void {
    this.guests = new Set(vmids);
    if (this.phase === 'alive') this.heartbeat.guard(vmids.join(' '));
  }

  /** Returns whether the guard has exited. */
  async end(mode: 'fenced' | 'open'): Promise<boolean> {
    if (mode === 'fenced' && this.running(this.guests ?? []).length > 0) return false;
    return (await this.heartbeat.end(mode)) || mode === 'fenced';
  }

  private delay(timeout: number): Promise<void> | undefined {
    const { latency } = this.etcd;
    if (!this.isSending || latency === 0) return undefined;
    if (latency > timeout) return Promise.reject(new Error('no answer in time'));
    return new Promise((deliver) => this.delayed.push({ at: this.world.time + latency, deliver }));
  }

  private onSent(sent: number): void {
    if (sent < this.notBefore || this.world.time - sent >= limits.deadline) return;
    this.lastSent = Math.max(this.lastSent, sent);
    if (this.phase === 'alive' || !this.guests) return;
    this.phase = 'alive';
    this.setGuests([...this.guests]);
  }

  private onFenced(vmids: readonly number[]): void {
    if (this.phase === 'alive') this.phase = 'idle';
    this.kill(this.phase === 'idle' ? [...vmids, ...(this.guests ?? [])] : vmids);
    this.mustRejoin = true;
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
