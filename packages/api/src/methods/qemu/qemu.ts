/** API methods for VM lifecycle, configuration and consoles. */

import { defineMethod } from '../../method.ts';
import { qemuConfigFields, qemuCreateFields, qemuUpdateFields } from '../../schema/qemu-config.ts';
import { syncTimeOnResume } from '../../schema/qemu-options.ts';
import { ConsoleAccess, haFreezeFields } from '../../schema/resource.ts';
import { ServiceState } from '../../schema/traits/service-check.ts';
import { Bit, Bytes, Digest, Enum, Format, Node, Null, StorageId, Texts, Type } from '../../schema/types.ts';
import { guest, guestMethodParts } from '../guests/guest-methods.ts';
import { pressureFields } from '../guests/pressure.ts';
import { permanent } from '../storage/trash.ts';

const Optional = Type.Optional;
const shared = guestMethodParts('qemu');
const base = '/nodes/{node}/qemu/{vmid}';
const consolePermission = { perm: '/vms/{vmid}', privs: ['VM.Console'] } as const;
const skiplock = Optional(Type.Boolean({ description: 'Ignore the lock of the guest (root@pam only).' }));
const withoutQuorum = Optional(
  Type.Boolean({
    default: false,
    description:
      'Start the virtual machine without a quorum. First make sure that it is not running on another node, because two running copies destroy its disks.',
  }),
);
const timeout = Optional(Type.Integer({ minimum: 0, description: 'Seconds to wait.' }));

const status = {
  vmid: Type.Integer(),
  name: Optional(Type.String()),
  status: Enum(['stopped', 'running']),
  qmpstatus: Optional(Type.String()),
  lock: Optional(Type.String()),
  'display-name': Optional(Type.String()),
  tags: Optional(Type.String()),
  uid: Optional(Type.String({ description: 'Permanent ID of the guest.' })),
  template: Optional(Bit()),
  pid: Optional(Type.Integer()),
  uptime: Optional(Type.Integer()),
  cpu: Optional(Type.Number()),
  cpus: Optional(Type.Number()),
  mem: Optional(Bytes()),
  maxmem: Optional(Bytes()),
  memhost: Optional(Bytes()),
  freemem: Optional(Bytes()),
  balloon: Optional(Bytes()),
  balloon_min: Optional(Bytes()),
  shares: Optional(Type.Integer()),
  ballooninfo: Optional(Type.Record(Type.String(), Type.Number())),
  disk: Optional(Bytes()),
  maxdisk: Optional(Bytes()),
  diskread: Optional(Bytes()),
  diskwrite: Optional(Bytes()),
  ...pressureFields,
  ...haFreezeFields,
  service: Type.Optional(ServiceState),
  netin: Optional(Bytes()),
  netout: Optional(Bytes()),
  nics: Optional(
    Type.Record(Type.String(), Type.Object({ netin: Bytes(), netout: Bytes() }), {
      description: 'Traffic by tap device. A list has it only with full.',
    }),
  ),
  blockstat: Optional(
    Type.Record(Type.String(), Type.Record(Type.String(), Type.Number()), {
      description: 'Counters of QEMU by drive, such as rd_bytes. A list has them only with full.',
    }),
  ),
  'running-machine': Optional(Type.String()),
  'running-qemu': Optional(Type.String()),
  serial: Optional(Bit()),
  error: Optional(Type.String({ description: 'Why the configuration cannot be read.' })),
  warning: Optional(
    Type.String({
      description: 'Problem of the guest or reason for its unexpected stop, and what to do.',
    }),
  ),
  texts: Texts(),
};

export const qemuList = defineMethod({
  ...shared.list,
  description: 'Virtual machines of the node.',
  params: Type.Object({
    node: Node(),
    full: Optional(Type.Boolean({ description: 'Determine the current usage of running guests.' })),
  }),
  returns: Type.Array(Type.Object(status)),
  cli: { command: 'qm list', columns: ['vmid', 'name', 'status', 'maxmem', 'maxdisk', 'pid'] },
});

export const qemuCreate = defineMethod({
  ...shared.create,
  description: 'Creates a virtual machine.',
  params: Type.Object({ ...guest, ...qemuCreateFields, ...qemuConfigFields }),
  task: { type: 'qmcreate', id: 'vmid', when: { param: 'archive', type: 'qmrestore' } },
  cli: { command: 'qm create', args: ['vmid'] },
});

export const qemuIndex = defineMethod(shared.index);

export const qemuDestroy = defineMethod({
  ...shared.destroy,
  description: 'Moves a stopped virtual machine and all its disks to the trash.',
  params: Type.Object({
    ...guest,
    purge: Optional(
      Type.Boolean({ description: 'Also remove it from backup jobs, replication, HA and permissions.' }),
    ),
    permanent,
    'assume-stopped': Optional(
      Type.Boolean({ description: 'Lets a dry run pass although the VM is running (extension).' }),
    ),
    'destroy-unreferenced-disks': Optional(
      Type.Boolean({
        default: false,
        description: 'Also remove disks of the guest that its configuration does not refer to.',
      }),
    ),
    skiplock,
  }),
});

const anyConfigPermission = {
  perm: '/vms/{vmid}',
  any: true,
  privs: [
    'VM.Config.Disk',
    'VM.Config.CDROM',
    'VM.Config.CPU',
    'VM.Config.Memory',
    'VM.Config.Network',
    'VM.Config.HWType',
    'VM.Config.Options',
    'VM.Config.Cloudinit',
  ],
} as const;

export const qemuConfigGet = defineMethod({
  ...shared.configGet,
  params: Type.Object({
    ...guest,
    current: Optional(
      Type.Boolean({ default: false, description: 'Return current values only, without pending changes.' }),
    ),
    snapshot: Optional(
      Format('pve-configid', {
        maxLength: 40,
        description: 'Configuration of this snapshot.',
      }),
    ),
  }),
});

export const qemuConfigSetAsync = defineMethod({
  id: 'qemu.config.set-async',
  verb: 'POST',
  path: `${base}/config`,
  description: 'Changes the configuration in a task, as disks may have to be created.',
  params: Type.Object({
    ...guest,
    ...qemuUpdateFields,
    background_delay: Optional(
      Type.Integer({
        minimum: 1,
        maximum: 30,
        description: 'Seconds to wait for the task to finish before responding.',
      }),
    ),
    ...qemuConfigFields,
  }),
  returns: Optional(Type.String()),
  permission: anyConfigPermission,
  proxyTo: 'node',
  task: { type: 'qmconfig', id: 'vmid' },
});

export const qemuConfigSet = defineMethod({
  ...shared.configSet,
  params: Type.Object({ ...guest, ...qemuUpdateFields, ...qemuConfigFields }),
  permission: anyConfigPermission,
});

export const qemuPending = defineMethod(shared.pending);

export const qemuUnlink = defineMethod({
  id: 'qemu.unlink',
  verb: 'PUT',
  path: `${base}/unlink`,
  description: 'Detaches disks; with `force` their volumes are removed.',
  params: Type.Object({
    ...guest,
    idlist: Format('pve-configid-list', { description: 'Disks to detach, such as scsi1,unused0.' }),
    force: Optional(Type.Boolean()),
    permanent,
  }),
  returns: Null(),
  permission: { perm: '/vms/{vmid}', privs: ['VM.Config.Disk'] },
  proxyTo: 'node',
  cli: { command: 'qm disk unlink', args: ['vmid'], aliases: ['qm unlink'] },
});

export const qemuResize = defineMethod({
  ...shared.resize,
  description: 'Enlarges a disk. The guest can be running.',
  params: Type.Object({
    ...guest,
    disk: Type.String({
      pattern: '(ide[0-3]|sata[0-5]|scsi([12]?\\d|30)|virtio(\\d|1[0-5])|efidisk0|tpmstate0)',
    }),
    size: Type.String({
      pattern: '\\+?\\d+(\\.\\d+)?[KMGT]?',
      description: 'New size, or the increase with a leading +.',
    }),
    digest: Optional(Digest()),
    skiplock,
  }),
  cli: { command: 'qm disk resize', args: ['vmid', 'disk', 'size'], aliases: ['qm resize'] },
});

export const qemuStatusIndex = defineMethod(shared.statusIndex);

export const qemuStatusCurrent = defineMethod({
  ...shared.statusCurrent,
  returns: Type.Object({
    ...status,
    ha: Type.Object({ managed: Bit(), state: Optional(Type.String()), group: Optional(Type.String()) }),
    agent: Optional(Bit()),
    spice: Optional(Bit()),
    clipboard: Optional(Type.String()),
  }),
});

export const qemuStart = defineMethod({
  ...shared.action('start', 'qmstart', 'Starts the virtual machine.'),
  params: Type.Object({
    ...guest,
    skiplock,
    timeout,
    machine: Optional(Type.String({ maxLength: 40, description: 'Start with this machine type.' })),
    'without-quorum': withoutQuorum,
    'sync-time-on-resume': syncTimeOnResume,
    'force-cpu': Optional(
      Type.String({ description: 'Start with this value of the QEMU option -cpu (root@pam only).' }),
    ),
    stateuri: Optional(Type.String({ maxLength: 128 })),
    migratedfrom: Optional(Format('pve-node')),
    migration_network: Optional(Format('CIDR')),
    migration_type: Optional(Enum(['secure', 'insecure'])),
    targetstorage: Optional(Format('storage-pair-list')),
  }),
});

export const qemuStop = defineMethod({
  ...shared.action(
    'stop',
    'qmstop',
    'Stops the virtual machine immediately, without shutting down its operating system.',
  ),
  params: Type.Object({
    ...guest,
    skiplock,
    timeout,
    keepActive: Optional(Type.Boolean({ default: false })),
    migratedfrom: Optional(Format('pve-node')),
    'overrule-shutdown': Optional(
      Type.Boolean({ default: false, description: 'Abort running shutdown tasks of this guest first.' }),
    ),
  }),
});

export const qemuReset = defineMethod({
  ...shared.action('reset', 'qmreset', 'Resets the virtual machine, like a reset button.'),
  params: Type.Object({ ...guest, skiplock }),
});

export const qemuShutdown = defineMethod({
  ...shared.action(
    'shutdown',
    'qmshutdown',
    'Shuts down the guest with the guest agent if available, otherwise with ACPI.',
  ),
  params: Type.Object({
    ...guest,
    skiplock,
    timeout,
    forceStop: Optional(
      Type.Boolean({ default: false, description: 'Stop the guest if it does not shut down in time.' }),
    ),
    keepActive: Optional(Type.Boolean({ default: false })),
  }),
});

export const qemuReboot = defineMethod({
  ...shared.action('reboot', 'qmreboot', 'Shuts down the guest and starts it again with pending changes.'),
  params: Type.Object({ ...guest, timeout }),
});

export const qemuSuspend = defineMethod({
  ...shared.action('suspend', 'qmsuspend', 'Pauses the virtual machine.'),
  params: Type.Object({
    ...guest,
    skiplock,
    todisk: Optional(
      Type.Boolean({ default: false, description: 'Hibernate: save the memory to disk and stop the guest.' }),
    ),
    statestorage: Optional({ ...StorageId(), requires: 'todisk' }),
  }),
});

export const qemuResume = defineMethod({
  ...shared.action('resume', 'qmresume', 'Resumes a paused virtual machine.'),
  params: Type.Object({
    ...guest,
    skiplock,
    nocheck: Optional(Type.Boolean()),
    'sync-time-on-resume': syncTimeOnResume,
  }),
});

export const qemuSendkey = defineMethod({
  id: 'qemu.sendkey',
  verb: 'PUT',
  path: `${base}/sendkey`,
  description: 'Sends a key combination to the guest.',
  params: Type.Object({
    ...guest,
    key: Type.String({ secret: true, description: 'ctrl-alt-delete' }),
    skiplock,
  }),
  returns: Null(),
  permission: consolePermission,
  proxyTo: 'node',
  cli: { command: 'qm sendkey', args: ['vmid', 'key'] },
});

export const qemuScreen = defineMethod({
  id: 'qemu.screen',
  verb: 'GET',
  path: `${base}/screen`,
  description: "Returns a picture of the guest's screen, reduced to at most 800 pixels on each side.",
  params: Type.Object(guest),
  returns: Type.Object({
    screenshot: Type.Optional(
      Type.String({ description: 'PNG, in base64. Absent if the VM is stopped or has no display.' }),
    ),
  }),
  permission: consolePermission,
  proxyTo: 'node',
  extension: true,
});

export const qemuMonitor = defineMethod({
  id: 'qemu.monitor',
  verb: 'POST',
  path: `${base}/monitor`,
  description: 'Runs a command in the QEMU monitor.',
  params: Type.Object({ ...guest, command: Type.String({ confidential: true }) }),
  returns: Type.String(),
  permission: { perm: '/vms/{vmid}', privs: ['Sys.Audit', 'Sys.Modify'], any: true },
  proxyTo: 'node',
});

export const qemuCommandLine = defineMethod({
  id: 'qemu.command-line',
  verb: 'GET',
  path: `${base}/command-line`,
  description: 'Returns the QEMU command line for the next start. Nothing is started or changed.',
  params: Type.Object({
    ...guest,
    snapshot: Optional(
      Format('pve-configid', { maxLength: 40, description: 'Use the configuration of this snapshot.' }),
    ),
  }),
  returns: Type.Array(Type.String()),
  permission: { user: 'root' },
  proxyTo: 'node',
  extension: true,
});

export const qemuVncproxy = defineMethod({
  id: 'qemu.vncproxy',
  verb: 'POST',
  path: `${base}/vncproxy`,
  description: 'Opens the display of the guest for a VNC client in the browser.',
  params: Type.Object({
    ...guest,
    websocket: Optional(
      Type.Boolean({ description: 'Always true: VNC is only available through the WebSocket.' }),
    ),
    'generate-password': Optional(
      Type.Boolean({ default: false, description: 'Return a random password instead of using the ticket.' }),
    ),
  }),
  returns: Type.Object({
    ...ConsoleAccess.properties,
    keyboard: Optional(Type.String({ description: 'Keyboard layout that the VM was started with.' })),
  }),
  permission: consolePermission,
  proxyTo: 'node',
});

export const qemuTermproxy = defineMethod({
  id: 'qemu.termproxy',
  verb: 'POST',
  path: `${base}/termproxy`,
  description: 'Opens a serial console of the guest for a terminal in the browser.',
  params: Type.Object({ ...guest, serial: Optional(Enum(['serial0', 'serial1', 'serial2', 'serial3'])) }),
  returns: ConsoleAccess,
  permission: consolePermission,
  proxyTo: 'node',
});

export const qemuVncwebsocket = defineMethod({
  id: 'qemu.vncwebsocket',
  verb: 'GET',
  path: `${base}/vncwebsocket`,
  description: 'The WebSocket of a console.',
  params: Type.Object({
    ...guest,
    port: Type.Integer({ minimum: 5900, maximum: 5999 }),
    vncticket: Type.String({ secret: true, maxLength: 512 }),
  }),
  returns: Null(),
  permission: consolePermission,
  proxyTo: 'node',
  transport: 'websocket',
});
