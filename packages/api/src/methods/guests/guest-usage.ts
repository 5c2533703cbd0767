/** API methods that rank guests by their usage, and compare their size with it. */
import { defineMethod } from '../../method.ts';
import { Bit, Bytes, Enum, Node, type Static, Texts, Type, Vmid } from '../../schema/types.ts';

const Optional = Type.Optional;

const rate = (what: string) => Optional(Type.Number({ description: `Bytes ${what} per second.` }));
const pressure = (resource: string) =>
  Optional(
    Type.Number({ description: `Percentage of the last 10 seconds in which tasks waited for ${resource}.` }),
  );
/** Absent if the guest is stopped, or if its node does not report them. */
const liveFields = {
  'read-rate': rate('read'),
  'write-rate': rate('written'),
  pressurecpusome: pressure('a CPU'),
  pressurememorysome: pressure('memory'),
  pressureiosome: pressure('I/O'),
};

const UsageSummary = Type.Object({
  seconds: Type.Number({ description: 'Running time that the metrics cover.' }),
  cpuAverage: Type.Number({ description: 'In host CPUs, like the next two.' }),
  cpuBusiest: Type.Number({ description: 'Average of the busiest 12 hours.' }),
  cpuUsualPeak: Type.Number({ description: 'Average of the peaks of each 12 hours.' }),
  cpuPressure: Type.Number(),
  memoryAverage: Type.Number(),
  memoryPeak: Type.Number(),
  memoryPressure: Type.Number(),
});
export type UsageSummary = Static<typeof UsageSummary>;

const NodeGuestUsage = Type.Object({
  vmid: Vmid(),
  ...liveFields,
  'reports-memory': Optional(Bit('The VM reports how much of its memory it uses.')),
  month: Optional(UsageSummary),
});
export type NodeGuestUsage = Static<typeof NodeGuestUsage>;

export const nodeGuestUsage = defineMethod({
  id: 'node.guest-usage',
  verb: 'GET',
  path: '/nodes/{node}/guest-usage',
  description:
    "This node's part of /cluster/guest-usage, also for guests that have left it. Guests that the caller cannot view are omitted.",
  params: Type.Object({ node: Node() }),
  returns: Type.Array(NodeGuestUsage),
  permission: { user: 'all' },
  proxyTo: 'node',
  extension: true,
});

const Sizing = (description: string) => Enum(['starved', 'oversized', 'fits', 'unknown'], { description });

const GuestUsage = Type.Object({
  vmid: Vmid(),
  type: Enum(['qemu', 'lxc']),
  name: Optional(Type.String()),
  node: Type.String(),
  status: Type.String(),
  cpus: Optional(Type.Number({ description: 'CPUs in use, such as 1.5.' })),
  maxcpu: Type.Number(),
  mem: Optional(Bytes()),
  maxmem: Bytes(),
  ...liveFields,
  sizing: Sizing('Verdict from the last 30 days. unknown: the guest has run for less than 7 of them.'),
  reason: Optional(Type.String({ description: 'Why the guest is starved or oversized.' })),
  texts: Texts(),
});
export type GuestUsage = Static<typeof GuestUsage>;

export const guestUsage = defineMethod({
  id: 'cluster.guest-usage',
  verb: 'GET',
  path: '/cluster/guest-usage',
  description:
    'Ranks the guests of all nodes by their current usage, and tells which are oversized or starved. Templates, and guests that the caller cannot view, are omitted.',
  params: Type.Object({
    sort: Optional(
      Enum(['cpu', 'memory', 'disk', 'pressure'], {
        default: 'cpu',
        description: 'Rank by CPUs in use, memory in use, disk throughput, or the highest pressure.',
      }),
    ),
    sizing: Optional(Sizing('Only the guests with this verdict from the last 30 days.')),
  }),
  returns: Type.Array(GuestUsage),
  permission: { user: 'all' },
  extension: true,
});
