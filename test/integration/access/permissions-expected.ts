/**
 * Expectations that the permission matrix cannot derive from the method registry, each with its reason. The
 * test fails if an entry is obsolete, or if a new method lacks a required entry.
 */

import type { Grant } from '../../support/access/permission-alternatives.ts';
import type { Verb } from '../../support/node/api-session.ts';
import type { Parameters } from '../../support/node/http-client.ts';

interface Exception {
  readonly status: number;
  readonly reason: string;
}

const importEntry = { id: '0123abcd' };
const replication = { id: '100-0' };
const backup = { volume: 'local:backup/vzdump-qemu-100-2026_01_31-23_59_59.vma.zst' };

/** Parameters that a method needs in order to reach its permission check. */
export const methodSamples: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'access.sessionEnd': { id: '0123456789abcdef01234567' },
  'access.sessionRenew': { id: 'current' },
  'plugins.storage.read': { type: 'dir' },
  'nodes.address-check': { address: '192.0.2.1' },
  'nodes.port-forwards.add': { 'guest-port': '22' },
  'nodes.port-forwards.remove': { port: '2200' },
  'nodes.maintenance': { 'maintenance-mode': 'disable' },
  'storage.volumePath': { volume: 'local:iso/x.iso' },
  'backup.extractConfig': backup,
  'backup.bootTest': backup,
  'backup.verify': backup,
  'backup.unpackDisk': { ...backup, disk: 'drive-scsi0' },
  'backup.copy': { target: 'local' },
  'replication.job': replication,
  'replication.jobCreate': replication,
  'replication.jobUpdate': replication,
  'replication.jobDelete': replication,
  'nodes.replication.index': replication,
  'nodes.replication.status': replication,
  'nodes.replication.log': replication,
  'nodes.replication.scheduleNow': replication,
  'nodes.storage.file-restore.list': backup,
  'nodes.storage.file-restore.download': backup,
  'storage.content.create': { size: '1M', filename: 'vm-100-disk-9.raw' },
  'import.screenshot': importEntry,
  'import.pause': importEntry,
  'import.resume': importEntry,
  'import.revert': importEntry,
  'import.forget': importEntry,
  'import.run': importEntry,
  // These are invalid, so that the node connects to nothing.
  'import.identify': { server: '-' },
  'import.connect': { type: 'vmx' },
  'classes.preview': { roster: 'YQo=' },
  'launch.buildImage': { storage: 'missing' },
  'launch.create': { image: 'missing', name: 'web' },
  'launch.save': { name: 'golden' },
  'cluster.sdn.subnets.create': { subnet: '10.0.0.0/24' },
  'nodes.sdn.probe': { run: '0123456789abcdef' },
  'nodes.sdn.trial.status': { run: '0123456789abcdef' },
  'nodes.sdn.trial.step': { run: '0123456789abcdef' },
  'cluster.sdn.ipams.status': { ipam: 'pve' },
  'qemu.unlink': { idlist: 'scsi0' },
  'undo.run': { id: 'k3vq7d2mxa' },
};

const checkedInHandler = 'whom it is about stands in the parameters: the handler asks for the rights';

/**
 * Some methods are open to any logged-in user. For a user without permissions, they normally return 200 with
 * filtered results for a GET, and 403 for a write. This table lists the exceptions.
 */
export const unprivilegedStatusExceptions: Readonly<Record<string, Exception>> = {
  'access.permissionWho': { status: 403, reason: checkedInHandler },
  'access.sessionEnd': {
    status: 500,
    reason: 'a session that may not be seen is answered like one that is not there',
  },
  'access.sessionRenew': { status: 200, reason: 'whoever is logged in may stay so' },
  'backup.extractConfig': { status: 403, reason: checkedInHandler },
  'nodes.sdn.vnets.macVrf': { status: 403, reason: checkedInHandler },
  'cluster.sdn.private.get': {
    status: 500,
    reason: 'a network that the caller may not see counts as missing',
  },
  'cluster.sdn.vnets.get': { status: 403, reason: checkedInHandler },
  'cluster.sdn.vnets.firewall.options.get': { status: 403, reason: checkedInHandler },
  'cluster.sdn.vnets.firewall.rules.get': { status: 403, reason: checkedInHandler },
  'cluster.sdn.vnets.firewall.rules.list': { status: 403, reason: checkedInHandler },
  'cluster.sdn.subnets.get': { status: 403, reason: checkedInHandler },
  'cluster.sdn.subnets.list': { status: 403, reason: checkedInHandler },
  'cluster.acme.tos': { status: 400, reason: 'test nodes have no default ACME directory' },
  'lxc.index': { status: 500, reason: 'the sample is no container; what exists is no secret, as with VMs' },
  'lxc.status.index': {
    status: 500,
    reason: 'the sample is no container; what exists is no secret, as with VMs',
  },
  'nodes.storage.file-restore.list': { status: 403, reason: checkedInHandler },
  'nodes.storage.file-restore.download': { status: 403, reason: checkedInHandler },
  'lxc.tunnelSocket': { status: 403, reason: 'the ticket of the tunnel says who may have it' },
  'qemu.tunnelSocket': { status: 403, reason: 'the ticket of the tunnel says who may have it' },
  'powerJob.get': { status: 403, reason: checkedInHandler },
  'updateJob.get': { status: 403, reason: checkedInHandler },
  'replication.job': { status: 403, reason: checkedInHandler },
  'nodes.replication.status': { status: 403, reason: checkedInHandler },
  'nodes.replication.log': { status: 403, reason: checkedInHandler },
  'storage.content.info': { status: 403, reason: checkedInHandler },
  'storage.iso-info': { status: 403, reason: checkedInHandler },
  'storage.import-metadata': { status: 403, reason: checkedInHandler },
  'storage.volumePath': { status: 403, reason: checkedInHandler },
  'tasks.index': { status: 403, reason: checkedInHandler },
  'tasks.log': { status: 403, reason: checkedInHandler },
  'tasks.status': { status: 403, reason: checkedInHandler },
  'undo.run': { status: 500, reason: 'an action that the caller may not see counts as missing' },
};

const pool: Grant = { path: '/pool/p1', privs: ['VM.Allocate'] };
const incoming: Grant = { path: '/', privs: ['Sys.Incoming'] };
const space: Grant = { path: '/storage/local', privs: ['Datastore.AllocateSpace'] };

/**
 * Privileges that a handler checks in addition to the rule in its method definition. The list covers only the
 * parameters that the permission matrix sends.
 */
export const extraHandlerGrants: Readonly<
  Record<string, { readonly grants: readonly Grant[]; readonly reason: string }>
> = {
  ...Object.fromEntries(
    'apply extend logins members password preview removal remove reset shutdown start'
      .split(' ')
      .map((name) => [
        `classes.${name}`,
        {
          grants: [{ path: '/pool/p1/member', privs: ['Pool.Teach'] }],
          reason: 'the members have nested pools',
        },
      ]),
  ),
  ...Object.fromEntries(
    [
      ...['files', 'logs', 'preview', 'restart'].map((name) => `stacks.${name}`),
      ...['check', 'install', 'log', 'accept'].map((name) => `guestUpdate.${name}`),
    ].map((id) => [
      id,
      { grants: [{ path: '/vms/100', privs: ['VM.GuestAgent.Unrestricted'] }], reason: 'the sample is a VM' },
    ]),
  ),
  'stacks.apply': {
    grants: [{ path: '/vms/100', privs: ['VM.GuestAgent.Unrestricted', 'VM.Snapshot'] }],
    reason: 'the sample is a VM, and a snapshot is taken first by default',
  },
  'pools.provision': {
    grants: [{ path: '/pool/p1/member', privs: ['Pool.Allocate'] }],
    reason: 'the members have nested pools',
  },
  'backup.jobCreate': { grants: [space], reason: 'a job writes to its storage with all rights' },
  'backup.restoreDifferential': {
    grants: [{ path: '/vms/100', privs: ['VM.Snapshot'] }],
    reason: 'a snapshot is taken first by default',
  },
  'standby.failback': {
    grants: [{ path: '/vms', privs: ['VM.PowerMgmt'] }],
    reason: 'it starts the guests that it brings back',
  },
  'standby.switch': {
    grants: [{ path: '/vms', privs: ['VM.PowerMgmt'] }],
    reason: 'it starts all guests of the job',
  },
  'standby.unlock': {
    grants: [{ path: '/vms/100', privs: ['VM.PowerMgmt'] }],
    reason: 'HA starts an unlocked guest',
  },
  'nodes.port-forwards.add': {
    grants: [{ path: '/nodes/test1', privs: ['Sys.Modify'] }],
    reason: 'no port range is delegated',
  },
  'storage.adoption.create': {
    grants: [{ path: '/vms/100', privs: ['VM.Backup'] }],
    reason: 'the retention of the guest gets the backups',
  },
  'storage.set-aside.recover': {
    grants: [{ path: '/vms/100', privs: ['VM.Config.Disk'] }],
    reason: 'the guest gets the disk',
  },
  'storage.content.create': {
    grants: [{ path: '/vms/100', privs: ['VM.Config.Disk'] }],
    reason: 'the disk belongs to the guest',
  },
  'lxc.tunnel': { grants: [incoming], reason: 'the guest comes from another cluster' },
  'qemu.tunnel': { grants: [incoming], reason: 'the guest comes from another cluster' },
  'launch.save': {
    grants: [pool, space],
    reason: 'the image is a new guest with a copy of the disk',
  },
  'lxc.clone': { grants: [pool], reason: 'whoever manages the pool gets the clone' },
  'qemu.clone': {
    grants: [pool, space],
    reason: 'whoever manages the pool gets the clone; the guest has a disk, whose copy takes space',
  },
};

const needsTicket = {
  text: '403 the console ticket is invalid or has already been used. Open the console again',
  reason: 'a console takes the ticket that the call before has given, beside the privilege',
};

/** Expected 403 responses that are unrelated to privileges. */
export const nonPermissionDenials: Readonly<
  Record<string, { readonly text: string; readonly reason: string }>
> = {
  'lxc.vncwebsocket': needsTicket,
  'qemu.vncwebsocket': needsTicket,
  'nodes.vncwebsocket': needsTicket,
};

/**
 * A test case for a permission rule that depends on parameters. The request must pass with all of `needs`,
 * and must fail if any one privilege is missing.
 */
export interface ParameterPermissionCase {
  readonly what: string;
  readonly verb: Verb;
  readonly path: string;
  readonly params: Parameters;
  /** Required privileges. `root` means that no privilege is sufficient, not even Administrator on `/`. */
  readonly needs: readonly Grant[] | 'root';
}

const on = (path: string, ...privs: string[]): Grant => ({ path, privs });

export function parameterPermissionCases(node: string): ParameterPermissionCase[] {
  const config = (
    what: string,
    params: Parameters,
    needs: ParameterPermissionCase['needs'],
  ): ParameterPermissionCase => ({
    what,
    verb: 'PUT',
    path: `${node}/qemu/100/config`,
    params,
    needs,
  });
  const guest = (...privs: string[]) => on('/vms/100', ...privs);
  const netDevice = guest('VM.Config.Network');
  return [
    config('processors', { cores: 2 }, [guest('VM.Config.CPU')]),
    config('memory', { memory: 32 }, [guest('VM.Config.Memory')]),
    config('an option', { description: 'x' }, [guest('VM.Config.Options')]),
    config('hardware', { vga: 'std' }, [guest('VM.Config.HWType')]),
    config('the order at boot', { startup: 'order=1' }, [guest('VM.Config.Options'), on('/', 'Sys.Modify')]),
    config('CPUs of the node', { affinity: '0' }, [guest('VM.Config.CPU'), on('/', 'Sys.Modify')]),
    config('a storage for memory', { vmstatestorage: 'local' }, [guest('VM.Config.Disk'), space]),
    config('several areas at once', { cores: 2, memory: 32, onboot: 1 }, [
      guest('VM.Config.CPU', 'VM.Config.Memory', 'VM.Config.Options'),
    ]),
    config('a new disk', { scsi1: 'local:1' }, [guest('VM.Config.Disk'), space]),
    config('a CD-ROM drive', { ide2: 'local:iso/x.iso,media=cdrom' }, [
      guest('VM.Config.CDROM'),
      on('/storage/local', 'Datastore.Audit'),
    ]),
    config("the node's own drive", { ide2: 'cdrom,media=cdrom' }, [
      guest('VM.Config.CDROM'),
      on('/', 'Sys.Console'),
    ]),
    config('a drive for cloud-init', { ide2: 'local:cloudinit' }, [
      guest('VM.Config.Cloudinit', 'VM.Config.CDROM'),
      space,
    ]),
    config('settings of cloud-init', { ciuser: 'ann' }, [guest('VM.Config.Cloudinit')]),
    config('a network device on a bridge', { net0: 'virtio,bridge=vmbr7' }, [
      netDevice,
      on('/sdn/zones/localnetwork/vmbr7', 'SDN.Use'),
    ]),
    config('a network device on a VLAN of a bridge', { net0: 'virtio,bridge=vmbr7,tag=5' }, [
      netDevice,
      on('/sdn/zones/localnetwork/vmbr7/5', 'SDN.Use'),
    ]),
    config('a network device on several VLANs', { net0: 'virtio,bridge=vmbr7,tag=5,trunks=6;7' }, [
      netDevice,
      ...[5, 6, 7].map((vlan) => on(`/sdn/zones/localnetwork/vmbr7/${vlan}`, 'SDN.Use')),
    ]),
    config('a PCI device by its name', { hostpci0: 'mapping=gpu' }, [
      guest('VM.Config.HWType'),
      on('/mapping/pci/gpu', 'Mapping.Use'),
    ]),
    config('a PCI device of the node', { hostpci0: '0000:01:00.0' }, 'root'),
    config('a USB device by its name', { usb0: 'mapping=stick' }, [
      guest('VM.Config.HWType'),
      on('/mapping/usb/stick', 'Mapping.Use'),
    ]),
    config('a USB device of the node', { usb0: 'host=1234:5678' }, 'root'),
    config('a shared directory', { virtiofs0: 'share' }, [
      guest('VM.Config.Disk'),
      on('/mapping/dir/share', 'Mapping.Use'),
    ]),
    config('an own processor model', { cpu: 'custom-mine' }, [
      guest('VM.Config.CPU'),
      on('/mapping/cpu/mine', 'Mapping.Use'),
    ]),
    config('a serial line of the node', { serial0: '/dev/ttyS0' }, 'root'),
    config('arguments of QEMU', { args: '-snapshot' }, 'root'),
    config('a disk by its path', { scsi1: '/dev/sdz' }, 'root'),
    config('a locked guest', { memory: 32, skiplock: 1 }, [guest('VM.Config.Memory'), on('/', 'Sys.Modify')]),
    {
      what: 'a new guest with a disk and a network device',
      verb: 'POST',
      path: `${node}/qemu`,
      params: { vmid: 111, scsi0: 'local:1', net0: 'virtio,bridge=vmbr7' },
      needs: [
        on('/vms/111', 'VM.Allocate', 'VM.Config.Disk', 'VM.Config.Network'),
        space,
        on('/sdn/zones/localnetwork/vmbr7', 'SDN.Use'),
      ],
    },
    {
      what: 'a new guest by the rights on its pool',
      verb: 'POST',
      path: `${node}/qemu`,
      params: { vmid: 111, pool: 'p1', memory: 32 },
      needs: [on('/pool/p1', 'VM.Allocate', 'VM.Config.Memory')],
    },
    {
      what: 'a new container',
      verb: 'POST',
      path: `${node}/lxc`,
      params: { vmid: 111, ostemplate: 'local:vztmpl/x.tar.gz', rootfs: 'local:1', memory: 64 },
      needs: [on('/vms/111', 'VM.Allocate', 'VM.Config.Disk', 'VM.Config.Memory'), space],
    },
    {
      what: 'a copy of a guest',
      verb: 'POST',
      path: `${node}/qemu/100/clone`,
      params: { newid: 111 },
      needs: [guest('VM.Clone'), on('/vms/111', 'VM.Allocate'), space],
    },
    {
      what: 'a disk to another storage',
      verb: 'POST',
      path: `${node}/qemu/100/move_disk`,
      params: { disk: 'scsi0', storage: 'local' },
      needs: [guest('VM.Config.Disk'), space],
    },
    {
      what: 'a larger disk',
      verb: 'PUT',
      path: `${node}/qemu/100/resize`,
      params: { disk: 'scsi0', size: '+1G' },
      needs: [guest('VM.Config.Disk'), space],
    },
    {
      what: 'power over guests by their numbers',
      verb: 'POST',
      path: `${node}/stopall`,
      params: { vms: '100' },
      needs: [guest('VM.PowerMgmt')],
    },
    {
      what: 'power over all guests',
      verb: 'POST',
      path: `${node}/startall`,
      params: {},
      needs: [on('/', 'VM.PowerMgmt')],
    },
    {
      what: 'a guest into a pool',
      verb: 'PUT',
      path: '/pools/p1',
      params: { vms: '100' },
      needs: [on('/pool/p1', 'Pool.Allocate'), guest('VM.Allocate')],
    },
    {
      what: 'a storage into a pool',
      verb: 'PUT',
      path: '/pools/p1',
      params: { storage: 'local' },
      needs: [on('/pool/p1', 'Pool.Allocate'), on('/storage/local', 'Datastore.Allocate')],
    },
    {
      what: 'a job of a realm',
      verb: 'PUT',
      path: '/cluster/jobs/realm-sync/job1',
      params: { schedule: 'daily', comment: 'x' },
      needs: [on('/access/realm/pve', 'Realm.AllocateUser'), on('/access/groups', 'User.Modify')],
    },
    {
      what: 'another realm that connects to a server',
      verb: 'POST',
      path: '/access/domains/pve/preview',
      params: { type: 'ldap', server1: '127.0.0.1', base_dn: 'dc=x', user_attr: 'uid' },
      needs: [on('/access/realm', 'Realm.Allocate')],
    },
  ];
}
