/** Size and load of nodes and guests, as placement weighs them. CPU in cores, memory in bytes. */

export interface Amount {
  readonly cpu: number;
  readonly memory: number;
}

export interface NodeLoad {
  /** What the node has. */
  readonly size: Amount;
  /** What it uses at present, the host's own part included. Undefined: not measured. */
  readonly used?: Amount;
}

export interface GuestLoad {
  readonly node: string;
  readonly running: boolean;
  /** What its configuration allows it. */
  readonly size: Amount;
  /** What it has used on average of the last minutes. Undefined: not measured. */
  readonly used?: Amount;
}

export interface Load {
  readonly nodes: ReadonlyMap<string, NodeLoad>;
  /** By service ID (`vm:100`), also for guests that are not under HA. */
  readonly guests: ReadonlyMap<string, GuestLoad>;
}

export function isRunning({ guests }: Load, sid: string, node: string): boolean {
  const guest = guests.get(sid);
  return guest?.running === true && guest.node === node;
}
