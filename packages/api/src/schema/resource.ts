/** Result schemas shared by several methods. */
import { ServiceState } from './traits/service-check.ts';
import { Bit, Bytes, Enum, type Static, Texts, Type } from './types.ts';

const Optional = Type.Optional;

/** The fields that report a guest's freeze by HA. Its status stays `running`, and its HA state `started`. */
export const haFreezeFields = {
  'ha-frozen': Optional(Bit('1 while HA keeps the guest frozen, and 0 for a day after it has continued.')),
  'ha-freeze-start': Optional(Type.Integer({ renderer: 'timestamp', description: 'When the freeze began.' })),
  'ha-freeze-seconds': Optional(
    Type.Integer({ renderer: 'duration', description: 'How long it has lasted.' }),
  ),
  'ha-freeze-reason': Optional(Type.String({ description: 'Why HA froze the guest.' })),
};

const HaFreeze = Type.Object(haFreezeFields);
export type HaFreezeFields = Static<typeof HaFreeze>;

/** Returns the freeze fields of a guest's row in `/cluster/resources`. */
export const haFreezeOf = (row: HaFreezeFields = {}): HaFreezeFields =>
  Object.fromEntries(Object.entries(row).filter(([key]) => key in haFreezeFields));

/** Entry of /cluster/resources. Examples of `id`: `qemu/100`, `node/pve1`, `storage/pve1/local`. */
export const Resource = Type.Object({
  id: Type.String(),
  type: Enum(['node', 'storage', 'pool', 'qemu', 'lxc', 'openvz', 'sdn', 'network']),
  node: Optional(Type.String()),
  status: Optional(Type.String()),
  vmid: Optional(Type.Integer()),
  name: Optional(Type.String()),
  'display-name': Optional(Type.String()),
  stack: Optional(Bit('The guest runs a Compose project.')),
  template: Optional(Bit()),
  tags: Optional(Type.String()),
  lock: Optional(Type.String()),
  uid: Optional(Type.String({ description: 'Permanent ID of the guest.' })),
  rtime: Optional(
    Type.Integer({ description: 'When the guest got its uid, in milliseconds since the epoch.' }),
  ),
  pool: Optional(Type.String()),
  sdn: Optional(Type.String({ description: 'Name of the SDN zone.' })),
  ip: Optional(
    Type.String({
      description:
        'IP address of a running guest, as its guest agent or its network namespace reports it. Looked up while a client follows the live events.',
    }),
  ),
  uptime: Optional(Type.Integer({ renderer: 'duration' })),
  cpu: Optional(Type.Number({ minimum: 0, description: 'CPU usage, 0..1.' })),
  maxcpu: Optional(Type.Number({ minimum: 0 })),
  mem: Optional(Bytes()),
  maxmem: Optional(Bytes()),
  memhost: Optional(Bytes()),
  disk: Optional(Bytes()),
  maxdisk: Optional(Bytes()),
  avail: Optional(Bytes('Space that a storage has left for new data.')),
  diskread: Optional(Bytes()),
  diskwrite: Optional(Bytes()),
  netin: Optional(Bytes()),
  netout: Optional(Bytes()),
  storage: Optional(Type.String()),
  content: Optional(Type.String()),
  plugintype: Optional(Type.String()),
  shared: Optional(Bit()),
  level: Optional(Type.String()),
  hastate: Optional(Type.String()),
  standby: Optional(
    Enum(['copy', 'original'], {
      description:
        'The guest cannot start at this site. copy: it is the standby of a guest at another site; original: another site has taken it over.',
    }),
  ),
  ...haFreezeFields,
  service: Optional(ServiceState),
  'cgroup-mode': Optional(Type.Integer()),
  reason: Optional(
    Enum(['silent', 'stopped', 'stranger', 'refused', 'clock'], {
      description:
        'Why a node is offline. silent: it does not respond; stopped: the machine runs, but Ryokan does not; stranger: another certificate responds at its address; refused: it does not accept calls of this node; clock: its clock differs too much.',
    }),
  ),
  error: Optional(
    Type.String({ description: 'Why this object cannot be used, for example a damaged configuration.' }),
  ),
  warning: Optional(
    Type.String({
      description: 'Problem that prevents this object from working although it is running, and what to do.',
    }),
  ),
  texts: Texts(),
});

/**
 * Entry of a task list. `status` is set only for finished tasks, except in lists that report running tasks as
 * RUNNING.
 */
export const TaskListRow = Type.Object({
  upid: Type.String(),
  node: Type.String(),
  pid: Type.Integer(),
  pstart: Type.Integer(),
  starttime: Type.Integer({ renderer: 'timestamp' }),
  endtime: Optional(Type.Integer({ renderer: 'timestamp' })),
  type: Type.String(),
  id: Type.String(),
  user: Type.String(),
  tokenid: Optional(Type.String()),
  status: Optional(Type.String()),
  progress: Optional(Type.Number({ minimum: 0, maximum: 1, description: 'Progress of a running task.' })),
  note: Optional(Type.String({ description: 'Current step of a running task.' })),
  texts: Texts(),
});

/** Response to a console request: the port to connect to and a ticket that is valid only for this console. */
export const ConsoleAccess = Type.Object({
  user: Type.String(),
  ticket: Type.String(),
  port: Type.Integer({ minimum: 5900, maximum: 5999 }),
  upid: Type.String(),
  cert: Optional(Type.String()),
  password: Optional(Type.String()),
});

/** The values of a .vv file for a SPICE viewer. */
export const SpiceAccess = Type.Object(
  {
    type: Type.String(),
    host: Type.String({ description: 'Ticket that identifies the console to the proxy, not a host name.' }),
    proxy: Type.String({ description: 'URL of the proxy.' }),
    'tls-port': Type.Integer(),
    password: Type.String(),
  },
  { additionalProperties: true },
);
