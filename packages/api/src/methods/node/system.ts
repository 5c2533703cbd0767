/** API methods for the operating system of a node: services, time, wake-on-LAN and batches of calls. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Format, Node, Null, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const nodeOnly = Type.Object({ node: Node() });
const audit = { perm: '/nodes/{node}', privs: ['Sys.Audit'] } as const;
const modify = { perm: '/nodes/{node}', privs: ['Sys.Modify'] } as const;

export const serviceNames = [
  ...(['chrony', 'corosync', 'cron', 'ksmtuned', 'lxcfs', 'postfix', 'proxmox-firewall'] as const),
  ...(['pve-cluster', 'pve-firewall', 'pve-ha-crm', 'pve-ha-lrm', 'pve-lxc-syscalld', 'pvedaemon'] as const),
  ...(['pvefw-logger', 'pveproxy', 'pvescheduler', 'pvestatd', 'qmeventd', 'spiceproxy', 'sshd'] as const),
  ...(['syslog', 'systemd-journald', 'systemd-timesyncd'] as const),
] as const;
export type ServiceName = (typeof serviceNames)[number];

const serviceParams = Type.Object({
  node: Node(),
  service: Enum(serviceNames, { description: 'Name of the service.' }),
});

const unavailable = Optional(
  Type.String({ description: 'Extension: reason why this cannot be changed on this node.' }),
);

const ServiceState = Type.Object({
  service: Type.String(),
  name: Type.String(),
  desc: Type.String(),
  state: Type.String({ description: "systemd's SubState, such as running or dead." }),
  'active-state': Type.String({ description: "systemd's ActiveState, such as active or failed." }),
  'unit-state': Type.String({ description: 'Whether the unit starts at boot, or not-found.' }),
  'built-in': Optional(Bit('Extension: Ryokan itself provides this service.')),
  unavailable,
  texts: Texts(),
});

export const nodeServices = defineMethod({
  id: 'nodes.services.list',
  verb: 'GET',
  path: '/nodes/{node}/services',
  description: 'Lists the services of the node.',
  params: nodeOnly,
  returns: Type.Array(ServiceState),
  permission: audit,
  proxyTo: 'node',
  cli: { command: 'pvenode service list', columns: ['service', 'state', 'unit-state', 'desc'] },
});

export const nodeServiceIndex = defineMethod({
  id: 'nodes.services.index',
  verb: 'GET',
  path: '/nodes/{node}/services/{service}',
  description: 'Lists the paths below a service.',
  params: serviceParams,
  returns: Type.Array(Type.Object({ subdir: Type.String() })),
  permission: audit,
});

export const nodeServiceState = defineMethod({
  id: 'nodes.services.state',
  verb: 'GET',
  path: '/nodes/{node}/services/{service}/state',
  description: 'State of a service.',
  params: serviceParams,
  returns: ServiceState,
  permission: audit,
  proxyTo: 'node',
  cli: { command: 'pvenode service state', args: ['service'] },
});

export const serviceActions = ['start', 'stop', 'restart', 'reload'] as const;
export type ServiceAction = (typeof serviceActions)[number];

const serviceCommand = (action: ServiceAction, description: string) =>
  defineMethod({
    id: `nodes.services.${action}`,
    verb: 'POST',
    path: `/nodes/{node}/services/{service}/${action}`,
    description,
    params: serviceParams,
    returns: Type.String(),
    permission: modify,
    proxyTo: 'node',
    task: { type: `srv${action}`, id: 'service' },
    cli: { command: `pvenode service ${action}`, args: ['service'] },
  });

export const nodeServiceCommands = {
  start: serviceCommand('start', 'Starts a service.'),
  stop: serviceCommand('stop', 'Stops a service. The services that Ryokan provides cannot be stopped.'),
  restart: serviceCommand('restart', 'Restarts a service. Guests keep running.'),
  reload: serviceCommand('reload', 'Reloads a running service, or restarts it if it cannot reload.'),
};

export const nodeTimeZoneSet = defineMethod({
  id: 'nodes.time.set',
  verb: 'PUT',
  path: '/nodes/{node}/time',
  description: 'Sets the time zone of the node. Schedules follow it immediately.',
  params: Type.Object({
    node: Node(),
    timezone: Type.String({
      description: 'Name of a zone in /usr/share/zoneinfo, such as Asia/Tokyo.',
      pattern: '^[A-Za-z0-9_+-]+(?:/[A-Za-z0-9_+-]+)*$',
      maxLength: 128,
    }),
  }),
  returns: Null(),
  permission: modify,
  proxyTo: 'node',
  cli: { command: 'pvenode time set', args: ['timezone'] },
});

export const nodeTimeSync = defineMethod({
  id: 'nodes.timeSync',
  verb: 'GET',
  path: '/nodes/{node}/time-sync',
  description: 'State of the time synchronization of the node.',
  params: nodeOnly,
  returns: Type.Object({
    synchronized: Bit('The kernel reports that the clock is synchronized.'),
    'max-error': Optional(Type.Number({ description: 'Upper bound of the error of the clock, in seconds.' })),
    service: Optional(Type.String({ description: 'The installed time service.' })),
    active: Optional(Bit('The time service is running.')),
    servers: Type.Array(Type.String(), { description: 'Time servers that were set through this API.' }),
    unavailable,
    texts: Texts(),
  }),
  permission: audit,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'pvenode time-sync get' },
});

export const nodeTimeSyncSet = defineMethod({
  id: 'nodes.timeSync.set',
  verb: 'PUT',
  path: '/nodes/{node}/time-sync',
  description: 'Configures the time service of the node, which must be chrony or systemd-timesyncd.',
  params: Type.Object({
    node: Node(),
    enable: Optional(Type.Boolean({ description: 'Run the time service, now and at boot.' })),
    'ntp-servers': Optional(
      Format('address-list', {
        maxLength: 2048,
        description: 'Time servers. An empty value returns to the defaults of the time service.',
      }),
    ),
  }),
  returns: Null(),
  permission: modify,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'pvenode time-sync set' },
});

export const nodeWakeOnLan = defineMethod({
  id: 'nodes.wakeonlan',
  verb: 'POST',
  path: '/nodes/{node}/wakeonlan',
  description: 'Sends a wake-on-LAN packet to another node. Returns the MAC address that it was sent to.',
  params: Type.Object({ node: Format('pve-node', { description: 'The node to wake.' }) }),
  returns: Type.String(),
  permission: { perm: '/nodes/{node}', privs: ['Sys.PowerMgmt'] },
  cli: { command: 'pvenode wakeonlan', args: ['node'] },
});

export const nodeWatchdog = defineMethod({
  id: 'nodes.watchdog',
  verb: 'GET',
  path: '/nodes/{node}/watchdog',
  description: 'The watchdog that high availability uses on this node.',
  params: nodeOnly,
  returns: Type.Object({
    identity: Optional(Type.String({ description: 'Omitted if no watchdog driver is loaded.' })),
    tested: Bit('The watchdog has reset this node in a test.'),
  }),
  permission: audit,
  proxyTo: 'node',
  extension: true,
  cli: { command: 'pvenode watchdog' },
});

export const nodeExecute = defineMethod({
  id: 'nodes.execute',
  verb: 'POST',
  path: '/nodes/{node}/execute',
  description:
    'Makes several API calls on the node, in order. Each is authorized and audited like a separate request, and a failure does not stop the rest.',
  params: Type.Object({
    node: Node(),
    commands: Type.String({
      secret: true,
      description:
        'JSON array of objects with `method`, `path` (relative to the node) and optionally `args`.',
    }),
  }),
  returns: Type.Array(Type.Object({ status: Type.Integer() }, { additionalProperties: true })),
  permission: { user: 'root' },
  proxyTo: 'node',
});
