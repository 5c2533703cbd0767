/** Size and load of nodes and guests, as used for placement. CPU is in cores and memory in bytes. */

export interface Amount {
  readonly cpu: number;
  readonly memory: number;
}

export interface NodeLoad {
  /** Capacity of the node. */
  readonly size: Amount;
  /** Current usage, including that of the host itself. Undefined if not measured. */
  readonly used?: Amount;
}

export interface GuestLoad {
  readonly node: string;
  readonly running: boolean;
  /** Resources allowed by the guest's config. */
  readonly size: Amount;
  /** Average usage over the last few minutes. Undefined if not measured. */
  readonly used?: Amount;
}

export interface Load {
  readonly nodes: ReadonlyMap<string, NodeLoad>;
  /** All guests by service ID (`vm:100`), including those that are not under HA. */
  readonly guests: ReadonlyMap<string, GuestLoad>;
}

export function isRunning({ guests }: Load, sid: string, node: string): boolean {
  const guest = guests.get(sid);
  return guest?.running === true && guest.node === node;
}
