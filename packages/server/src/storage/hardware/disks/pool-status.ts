/** Parses the output of `zpool status` into a tree. */
export interface PoolDevice {
  readonly name: string;
  readonly state?: string;
  readonly read?: number;
  readonly write?: number;
  readonly cksum?: number;
  readonly msg: string;
  readonly leaf: 0 | 1;
  readonly children?: readonly PoolDevice[];
}

export interface PoolStatus {
  readonly name: string;
  readonly state: string;
  readonly status?: string;
  readonly action?: string;
  readonly scan?: string;
  readonly errors: string;
  readonly children: readonly PoolDevice[];
}

interface Node {
  readonly depth: number;
  readonly device: Omit<PoolDevice, 'leaf' | 'children'>;
  readonly children: Node[];
}

export function readPoolStatus(text: string): PoolStatus {
  const fields = new Map<string, string>();
  const roots: Node[] = [];
  const open: Node[] = [];
  let key = '';
  for (const line of text.split('\n')) {
    const [, name, value] =
      /^\s{0,8}(pool|state|status|action|see|scan|config|errors): ?(.*)$/.exec(line) ?? [];
    if (name !== undefined) {
      key = name;
      fields.set(key, (value ?? '').trim());
    } else if (key !== 'config') {
      if (line.trim()) fields.set(key, `${fields.get(key) ?? ''} ${line.trim()}`.trim());
    } else {
      const node = parseDeviceLine(line);
      if (!node) continue;
      while ((open.at(-1)?.depth ?? -1) >= node.depth) open.pop();
      (open.at(-1)?.children ?? roots).push(node);
      open.push(node);
    }
  }
  const optional = (name: 'status' | 'action' | 'scan') => {
    const value = fields.get(name);
    return value ? { [name]: value } : {};
  };
  return {
    name: fields.get('pool') ?? '',
    state: fields.get('state') ?? 'UNKNOWN',
    ...optional('status'),
    ...optional('action'),
    ...optional('scan'),
    errors: fields.get('errors') ?? '',
    children: roots.map(toPoolDevice),
  };
}

/**
 * Parses a device line such as `sda ONLINE 0 0 0 (resilvering)`. Section lines such as `logs` have only a
 * name.
 */
function parseDeviceLine(line: string): Node | undefined {
  const [, indent = '', name, state, read, write, cksum, more = ''] =
    /^\t( *)(\S+)(?:\s+([A-Z]+))?(?:\s+(\d\S*)\s+(\d\S*)\s+(\d\S*))?\s*(.*)$/.exec(line) ?? [];
  if (name === undefined || name === 'NAME') return undefined;
  const counts = read === undefined ? {} : { read: Number(read), write: Number(write), cksum: Number(cksum) };
  return {
    depth: indent.length,
    device: { name, ...(state === undefined ? {} : { state }), ...counts, msg: more },
    children: [],
  };
}

const toPoolDevice = ({ device, children }: Node): PoolDevice => ({
  ...device,
  leaf: children.length > 0 ? 0 : 1,
  ...(children.length > 0 ? { children: children.map(toPoolDevice) } : {}),
});

/** States in which ZFS has verified a device. In any other state, its path may belong to another disk by now. */
const verifiedStates = ['ONLINE', 'DEGRADED', 'AVAIL', 'INUSE'];

/** Returns the pool of each device path, given the output of `zpool status -P -L` for any number of pools. */
export function readPoolMembers(text: string): Map<string, string> {
  const pathsOf = ({ name, state = '', children = [] }: PoolDevice): string[] => [
    ...(name.startsWith('/') && verifiedStates.includes(state) ? [name] : []),
    ...children.flatMap(pathsOf),
  ];
  const pools = text.split(/^(?= *pool: )/m).map(readPoolStatus);
  return new Map(
    pools.flatMap(({ name, children }) => children.flatMap(pathsOf).map((path) => [path, name])),
  );
}
