/** The services of one round of the manager: their status as it changes, and the room that they take on the nodes. */
import type { ManagerEnv, Revised } from '../env.ts';
import type { Seat } from '../placement/placement.ts';
import type { Usage } from '../placement/usage.ts';
import type { ManagerStatus, ServiceState, ServiceStatus } from '../status.ts';

/** What goes along with a new state; all else of the old status ends with it. */
export type Particulars = {
  readonly [Key in keyof Omit<ServiceStatus, 'state' | 'uid'>]?: ServiceStatus[Key] | undefined;
};

/** States in which a guest runs, may still run, or is about to. */
const seated: ReadonlySet<ServiceState> = new Set([
  'started',
  'request_stop',
  'request_start_balance',
  'migrate',
  'relocate',
  'freeze',
  // Its node may return before it was proven dead.
  'fence',
]);

/** A service in error runs only if it could not be stopped. */
const takesRoom = ({ state, running }: ServiceStatus): boolean =>
  seated.has(state) || (state === 'error' && running === 1);

export class ServiceTable {
  readonly seats = new Map<string, Seat>();
  /** Nodes that have the load of a service. */
  private readonly places = new Map<string, readonly string[]>();
  private readonly services: Map<string, ServiceStatus>;
  private readonly revision: number;
  private orders = 0;

  /** Grows with each order. */
  get changes(): number {
    return this.orders;
  }

  constructor(
    private readonly env: Pick<ManagerEnv, 'log'>,
    before: Revised<ManagerStatus> | undefined,
    private readonly usage: Usage,
  ) {
    this.services = new Map(Object.entries(before?.value.service_status ?? {}));
    this.revision = before?.revision ?? 0;
    usage.addOthers(this.services);
    for (const [sid, status] of this.services) this.sit(sid, status);
  }

  get(sid: string): ServiceStatus | undefined {
    return this.services.get(sid);
  }

  entries(): readonly (readonly [string, ServiceStatus])[] {
    return [...this.services];
  }

  get all(): readonly ServiceStatus[] {
    return [...this.services.values()];
  }

  add(sid: string, state: ServiceState, node: string): void {
    this.put(sid, { state, node, uid: this.nextUid() });
    this.env.log('info', `adding new service '${sid}' on node '${node}'`);
  }

  remove(sid: string, reason: string): void {
    this.leave(sid);
    this.services.delete(sid);
    this.env.log('info', `removing stale service '${sid}' (${reason})`);
  }

  /** A new order for the agent: everything that is not in `particulars` is forgotten, except the node. */
  change(sid: string, state: ServiceState, particulars: Particulars = {}): void {
    const before = this.services.get(sid);
    if (!before) return;
    const after = withoutEmpty({ state, node: before.node, uid: this.nextUid(), ...particulars });
    this.put(sid, after);
    const change =
      before.state === state ? `new order '${state}'` : `state changed from '${before.state}' to '${state}'`;
    this.env.log('info', `service '${sid}': ${change}${detailsOf(before, after)}`);
  }

  /** Notes something about the present order. */
  note(sid: string, particulars: Particulars): void {
    const before = this.services.get(sid);
    if (before) this.put(sid, withoutEmpty({ ...before, ...particulars }));
  }

  toRecord(): Record<string, ServiceStatus> {
    return Object.fromEntries([...this.services].sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  private put(sid: string, status: ServiceStatus): void {
    this.leave(sid);
    this.services.set(sid, status);
    this.sit(sid, status);
  }

  private sit(sid: string, status: ServiceStatus): void {
    if (!takesRoom(status)) return;
    const { node, target, state } = status;
    this.seats.set(sid, { node, target });
    // Both nodes have the load of a guest on its way.
    const isLeaving = state === 'migrate' || state === 'relocate';
    const places = target === undefined ? [node] : isLeaving ? [node, target] : [target];
    this.places.set(sid, places);
    for (const place of places) this.usage.add(sid, place);
  }

  private leave(sid: string): void {
    for (const place of this.places.get(sid) ?? []) this.usage.remove(sid, place);
    this.places.delete(sid);
    this.seats.delete(sid);
  }

  /** Unique among all that were ever written: a status that is not written leaves no trace. */
  private nextUid(): string {
    return `${(this.revision + 1).toString(36)}.${this.orders++}`;
  }
}

/** In the form of Proxmox VE, whose logs people search: the node where the service has got its place, or to which it goes. */
function detailsOf(before: ServiceStatus, { state, node, target }: ServiceStatus): string {
  if (target !== undefined) return `  (node = ${node}, target = ${target})`;
  const isPlaced = state === 'started' && before.state !== 'freeze' && before.state !== 'fence';
  return isPlaced || node !== before.node ? `  (node = ${node})` : '';
}

/** As JSON keeps it, so that a status that was read again compares equal. */
const withoutEmpty = (status: Particulars & Pick<ServiceStatus, 'state' | 'uid'>): ServiceStatus =>
  Object.fromEntries(
    Object.entries(status).filter(([, value]) => value !== undefined),
  ) as unknown as ServiceStatus;
