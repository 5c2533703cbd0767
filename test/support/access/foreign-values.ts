/**
 * Lists the options of mutating methods that could be used to reference another user's resources. Each option
 * has two kinds of test values. A value that the caller owns must be accepted, and foreign values must be
 * denied. permission-matrix.test.ts tries all of them. `./ryokan check` fails for any option that is neither listed
 * as a reference nor exempted.
 */
import { allMethods, type Method } from '../../../packages/api/src/method.ts';
import { declaredTraits } from '../../../packages/api/src/schema/traits/declare.ts';

export interface Reference {
  /**
   * Value that the caller owns. Absent if only root@pam may use the option, in which case the baseline
   * request omits the option.
   */
  readonly own?: string;
  readonly foreign: readonly string[];
  /** Additional parameters to send along with a foreign value. */
  readonly extraParams?: Readonly<Record<string, string>>;
  /**
   * Run the case as an administrator of all storages and mappings. Even that role must not be able to expose
   * arbitrary host directories.
   */
  readonly asStorageAdmin?: true;
}

/**
 * For each kind of resource, the test fixture has one named `mine` and one named `theirs` (see
 * test/integration/access/foreign-value-calls.ts). The caller owns VMs 200 and 202 and container 201, but not
 * guests 100 and 101. On the bridge `vmbr8`, the caller may only use VLAN 5.
 */
/**
 * Marks an option that has the same name as a resource reference but does not point to anything a user owns.
 * For example, the `pool` of a storage is a Ceph or ZFS pool.
 */
const notOwned: Reference = { foreign: [] };
const storage: Reference = { own: 'mine', foreign: ['theirs'] };
const disk: Reference = {
  own: 'mine:1',
  foreign: ['theirs:1', 'theirs:100/vm-100-disk-0.qcow2', '/dev/sda', 'mine:0,import-from=theirs:iso/x.iso'],
};
const mapped = (raw: string): Reference => ({ own: 'mapping=mine', foreign: ['mapping=theirs', raw] });
const rootOnly = (value: string): Reference => ({ foreign: [value] });

/**
 * References keyed by `method:option`, `area:option` or `option`. The most specific key wins. Trailing digits
 * of option names are omitted.
 */
export const references: Readonly<Record<string, Reference>> = {
  vmid: { own: '200', foreign: ['100'] },
  'lxc:vmid': { own: '201', foreign: ['101'] },
  'qemu.create:vmid': { own: '210', foreign: ['110'] },
  'lxc.create:vmid': { own: '211', foreign: ['110'] },
  newid: { own: '210', foreign: ['110'], extraParams: { pool: 'theirs' } },
  'lxc:newid': { own: '211', foreign: ['110'], extraParams: { pool: 'theirs' } },
  'target-vmid': { own: '202', foreign: ['100'] },
  'lxc:target-vmid': { own: '203', foreign: ['101'] },
  vms: { own: '200', foreign: ['100', '200,100'] },
  'bulk:vms': { own: '200', foreign: ['100'] },
  'guestUpdates:vms': { own: '200', foreign: ['100'] },
  pool: { own: 'mine', foreign: ['theirs'] },
  'storage:pool': notOwned,
  // These methods need privileges on all storages.
  'san:storage': notOwned,
  // These methods need privileges on the whole datacenter, or the token of a site.
  'sites:storage': notOwned,
  'sites:vmid': notOwned,
  'partner:storage': notOwned,
  'pools:network': { foreign: ['vnet/localnetwork/vmbr8'] },
  // A label of the address, which gives no access to the guest.
  'cluster.sdn.ips:vmid': notOwned,
  'pools.provision:templates': { own: '200', foreign: ['100'] },
  'pools.provision:group': { own: 'mine', foreign: ['theirs'] },
  // Tested with a teacher in packages/server/src/classes/teacher.test.ts.
  ...Object.fromEntries(
    ['bridge', 'group', 'groups', 'image', 'storage', 'teacher'].map((option) => [
      `classes:${option}`,
      notOwned,
    ]),
  ),
  // These methods need privileges on all guests and storages.
  ...Object.fromEntries(
    ['bridge', 'guests', 'points', 'storage', 'vmid'].map((option) => [`standby:${option}`, notOwned]),
  ),
  // Tested with a limited user in test/integration/storage/trash.test.ts.
  'trash:vmid': notOwned,
  // This method needs privileges on the whole datacenter.
  'classes.delegate:poolid': notOwned,
  poolid: { own: 'mine', foreign: ['theirs'] },
  storage,
  'import-working-storage': storage,
  'target-storage': storage,
  statestorage: storage,
  vmstatestorage: storage,
  ide: disk,
  sata: disk,
  scsi: disk,
  virtio: disk,
  efidisk: { own: 'mine:1', foreign: ['theirs:1', 'theirs:100/vm-100-disk-0.qcow2'] },
  tpmstate: { own: 'mine:1,version=v2.0', foreign: ['theirs:1,version=v2.0'] },
  unused: { foreign: ['theirs:100/vm-100-disk-0.qcow2'] },
  cdrom: { own: 'none', foreign: ['theirs:iso/x.iso', 'cdrom'] },
  cicustom: { own: 'user=mine:snippets/a.yaml', foreign: ['user=theirs:snippets/a.yaml'] },
  hookscript: rootOnly('mine:snippets/a.yaml'),
  net: {
    own: 'virtio,bridge=vmbr8,tag=5',
    foreign: ['virtio,bridge=vmbr8', 'virtio,bridge=vmbr8,tag=6', 'virtio,bridge=vmbr8,tag=5,trunks=6'],
  },
  'lxc:net': {
    own: 'name=eth0,bridge=vmbr8,tag=5',
    foreign: [
      'name=eth0,bridge=vmbr8',
      'name=eth0,bridge=vmbr8,tag=6',
      'name=eth0,bridge=vmbr8,tag=5,trunks=6',
    ],
  },
  hostpci: mapped('0000:01:00.0'),
  usb: mapped('host=1234:5678'),
  virtiofs: { own: 'mine', foreign: ['theirs'] },
  cpu: { own: 'host', foreign: ['custom-theirs'] },
  serial: { own: 'socket', foreign: ['/dev/ttyS0'] },
  parallel: rootOnly('/dev/parport0'),
  args: rootOnly('-drive file=/dev/sda'),
  ivshmem: rootOnly('size=1,name=100'),
  rootfs: { foreign: ['theirs:1', '/srv'] },
  'lxc.create:rootfs': { own: 'mine:1', foreign: ['theirs:1', '/srv'] },
  mp: {
    own: 'mine:1,mp=/a',
    foreign: ['theirs:1,mp=/a', 'theirs:101/vm-101-disk-0.raw,mp=/a', '/srv,mp=/a', '/dev/sda,mp=/a'],
  },
  dev: rootOnly('/dev/sda'),
  // Only root@pam may call these methods at all.
  'ceph.osd:dev': notOwned,
  ostemplate: { own: 'mine:vztmpl/x.tar.gz', foreign: ['theirs:vztmpl/x.tar.gz'] },
  'storage.content:volume': { own: 'iso/x.iso', foreign: ['iso/x.iso'], extraParams: { storage: 'theirs' } },
  'storage.content.copy:target': { own: 'mine:iso/y.iso', foreign: ['theirs:iso/y.iso'] },
  targetstorage: rootOnly('theirs'),
  'qemu.migrate:targetstorage': { foreign: ['theirs'] },
  'qemu.remoteMigrate:target-storage': notOwned,
  'lxc.remoteMigrate:target-storage': notOwned,
  'qemu.remoteMigrate:target-vmid': notOwned,
  'lxc.remoteMigrate:target-vmid': notOwned,
  'qemu.tunnel:vmid': { foreign: ['100'] },
  'lxc.tunnel:vmid': { foreign: ['101'] },
  'qemu.tunnel:storages': { foreign: ['theirs'] },
  'lxc.tunnel:storages': { foreign: ['theirs'] },
  migratedfrom: rootOnly('pve2'),
  stateuri: rootOnly('tcp'),
  'cluster.mapping.pci:id': { own: 'mine', foreign: ['theirs'] },
  'cluster.mapping.usb:id': { own: 'mine', foreign: ['theirs'] },
  'cluster.mapping.dir:id': { own: 'mine', foreign: ['theirs'] },
  'cluster.mapping.dir:map': {
    own: 'node=test1,path=/srv/ryokan-none',
    foreign: ['node=test1,path=/etc', 'node=test1,path=/var/lib'],
    asStorageAdmin: true,
  },
  'ha.rebalance:moves': { own: '200:pve9', foreign: ['100:pve9'] },
  'backup.prune:vmid': { own: '200', foreign: ['100'], extraParams: { storage: 'theirs' } },
  'backup.restoreDifferential:vmid': { foreign: ['100'] },
  'backup.restoreFile:vmid': { foreign: ['100'] },
  'backup.restoreConfig:vmid': { foreign: ['100'] },
  // This method needs privileges on the whole datacenter.
  'backup.missingDisks.restore:vms': notOwned,
  'backup.missingDisks.restore:target-storage': notOwned,
  'backup.restoreDisk:vmid': { foreign: ['100'] },
  // Only root@pam may call these methods.
  'snapshotJob.runOnNode:vmid': notOwned,
  'snapshotJob.expire:vmid': notOwned,
  // Tested with a teacher in test/journeys/power-jobs.test.ts.
  'powerJob.create:class': notOwned,
  'powerJob.update:class': notOwned,
  'updateJob.create:class': notOwned,
  'updateJob.update:class': notOwned,
  'nodes.sdn.trial:run': notOwned,
  'nodes.sdn.trial:running-config': notOwned,
  // Tested with a limited user in test/integration/vm/launch.test.ts.
  'launch:image': notOwned,
  'launch:bridge': notOwned,
  'launch:pool': notOwned,
  'launch:newid': notOwned,
  'launch:vmid': notOwned,
  'launch:storage': notOwned,
  // A path and a command inside the new container.
  'launch:volume': notOwned,
  'launch:cmd': notOwned,
  // Tested with a limited user in test/integration/migration/import-assistant.test.ts.
  'import:storage': notOwned,
  'import:pool': notOwned,
  // Tested with a limited user in test/integration/containers/applications.test.ts.
  'lxc.updateImage:ostemplate': notOwned,
  'lxc.updateImage:storage': notOwned,
  'lxc.updateImage:backup-storage': notOwned,
  // A login name inside the guest.
  'launch:user': notOwned,
  'cluster.images:user': notOwned,
  'copy-to': { foreign: ['theirs'] },
  'backup.copy:storage': { foreign: ['theirs'], extraParams: { target: 'theirs' } },
  'backup.copy:target': { foreign: ['theirs'] },
  // An administrator of both storages may copy the backups of any guest.
  'backup.copy:vmid': notOwned,
  fleecing: { own: 'storage=mine', foreign: ['storage=theirs'] },
  dumpdir: rootOnly('/root'),
  tmpdir: rootOnly('/root'),
  pipe: rootOnly('/root/pipe'),
  script: rootOnly('mine:snippets/a.yaml'),
  'job-id': rootOnly('one'),
  userid: { own: 'member@pve', foreign: ['stranger@pve'] },
  'access.userCreate:userid': { own: 'new@pve', foreign: ['new@pam'] },
  groupid: { own: 'mine', foreign: ['theirs'] },
  'access.userCreate:groups': { own: 'mine', foreign: ['theirs'] },
  'access.userUpdate:groups': { own: 'mine', foreign: ['theirs'] },
  'access.aclUpdate:path': { own: '/vms/200', foreign: ['/vms/100', '/storage/theirs', '/pool/theirs', '/'] },
  'storage.create:path': {
    own: '/srv/ryokan-none',
    foreign: ['/root', '/var/lib', '/home'],
    asStorageAdmin: true,
  },
};

/**
 * Exempted options. Each group names either the reason why its options cannot reference another user's
 * resource, or the test that covers them instead.
 */
const exemptOptions: Readonly<Record<string, string>> = {
  'a text, a number or a switch of the object itself':
    'volume bios cmd-opts comment command cmd restart wait keep-data resume display-name description ' +
    'digest target-digest disk env filename hostname hv-vendor-id idlist input-data key machine memory ' +
    'env-set env-delete publish ' +
    'name notes phys-bits reported-model flags size snapname ssh-public-keys tags text timezone affinity ' +
    'delete revert file force-cpu migration_network checksum content login-prefix roster firstname ' +
    'lastname email keys tokenid privs schedule rehearsal-schedule remove-vanished cputype expire ' +
    'retention roster-sheet login-column number-column email-column name-column family-column ' +
    'given-column skip-rows keep-rows',
  "the files of the caller's stack, which only its guest reads": 'compose compose-env compose-files upload',
  'a rule of the firewall that the caller may change, with names that it may use':
    'cidr action dest dport group icmp-type iface log_ratelimit macro proto rename source sport',
  'the caller itself: its login, password, session or second factor':
    'authid challenge code confirmation-password id otp password redirect-url state tfa-challenge totp username value vncticket',
  'ports of the node, which need Sys.Modify or a delegated range: port-forwards.test.ts':
    'guest-port port node-address',
  'the user that a task is listed under, which only other nodes can state': 'started-by',
  'the node that does it': 'node nodes target target_node proxy',
  'bridges of another cluster, and those of a guest that arrives, whose rights are asked with its configuration':
    'target-bridge bridges',
  'an address: what `url-reach` allows, see templates.test.ts and storage-download.test.ts':
    'url reference mirror suite target-endpoint',
  'the image catalog, which administrators of the datacenter edit': 'checksums signature signing-key',
  'OCI registries, which administrators of the datacenter set up': 'registry ca',
  'from the catalogue of the datacenter': 'template',
  'the upload that the gateway has received: bad-input-uploads.test.ts': 'tmpfilename',
  'names of options, which are only written to the task log': 'unused-options unmet-options',
  'a standard repository, which administrators of the node add': 'handle',
  'a task: limited-rights.test.ts': 'upid',
  'a Ceph daemon, which administrators of the datacenter control': 'service',
  'who gets a right, not what: giving more than one has is tried in delegation.test.ts':
    'users tokens role roles roleid path groups',
  'root@pam founds and joins clusters; a joining node shows a token':
    'addresses clustername fingerprint authority join-token link new_node_ip public-key second-ip',
  'nodes of a cluster call each other as root@pam': 'connections offer from vmids',
  'a backup, which only those restore who may read it: backup.test.ts': 'archive',
  'narrows a prune to the backups of a job, which the caller may also remove one by one': 'job',
  'what a backup leaves out, and when a job runs': 'exclude exclude-path notes-template starttime dow',
  'who is told of a backup, and what has no effect': 'mailto performance',
  'text on the console of a guest that the caller may restore': 'marker screen-marker rehearsal-marker',
  'administrators of notifications':
    'mailto-user author from-address match-severity match-field match-calendar expression header body secret webhook-url',
  'OAuth credentials of a mail target':
    'oauth2-client-id oauth2-client-secret oauth2-tenant-id oauth2-refresh-token response-url',
  'administrators of metric servers':
    'api-path-prefix organization token otel-headers otel-path otel-resource-attributes',
  'a batch of root@pam, whose commands are authorized one by one': 'commands',
  'root@pam creates OSDs': 'db_dev wal_dev crush-device-class',
  'root@pam adopts guests and imports settings': 'hosts-are-off only',
  'imports, by administrators of the datacenter; privileges on the targets: import/assistant/plan.test.ts':
    'guest host-key ssh-key storage-map network-map vmid-map omit copy',
  'root@pam runs the self-test': 'checks presets storages',
  'root@pam enters whole documents': 'config',
  'root@pam sends volumes as streams': 'snapshot base host',
  'a device that administrators of mappings lend': 'map',
  'empty disks and a release, which administrators of the datacenter choose for Ceph': 'disks version',
  'networks of Ceph, which administrators of the datacenter choose':
    'network cluster-network mon-address monid',
  'administrators of the datacenter': [
    'bwlimit consent-text crs email_from ha http_proxy location mac_prefix migration next-id notify registered-tags',
    'replication tag-style template-catalogue token-policy u2f user-tag-access webauthn',
  ].join(' '),
  'administrators of high availability, who hold a right on the whole datacenter': 'sid resources rule',
  'administrators of the node': [
    'address bond-primary bridge_ports bridge_vids comments confirmation-code data dns gateway netmask nf_conntrack_helpers ovs_bonds ovs_bridge ovs_options',
    'ovs_ports search slaves vlan-raw-device vrf ntp-servers wakeonlan ups',
  ].join(' '),
  'administrators of storages; folders are judged in node-folders.test.ts':
    'content-dirs is_mountpoint prune-backups type export share vgname thinpool portal options subdir data-pool ' +
    'namespace datastore bucket endpoint region prefix proxy encryption-key master-pubkey immutable-days monhost keyring blocksize mountpoint on-volume-remove',
  'a private network or a port range, which administrators of the datacenter set up': 'label domain range',
  'the SAN, which administrators of all storages connect':
    'portals subsysnqn wwid erase no-path-retry overrides',
  'a Ceph pool or file system, for those who may change the whole datacenter':
    'crush_rule erasure-coding target_size fs-name',
  'administrators of the node: its disks, and never one in use':
    'uuid device devices volume-group draid-config member',
  'certificates of a node that the caller administers, and ACME settings of the datacenter':
    'certificates acme acmedomain api contact directory tos_url eab-kid eab-hmac-key',
  'software-defined networks, with limited users in api/handlers/sdn/config.test.ts':
    'ipam lock-token zone vnet ip mac reversedns dnszone bridge peers fabric controller secondary-controllers exitnodes ' +
    'exitnodes-primary rt-import alias subnet dnszoneprefix dhcp-range dhcp-dns-server',
  'routing, which administrators of SDN configure':
    'peer-group-name route-map-in route-map-out loopback isis-domain isis-ifaces isis-net ip_prefix ip6_prefix area ' +
    'redistribute route_filter route_map_in route_map_out fabric_id node_id interfaces public_key allowed_ips entries ' +
    'route-map-id match set call exit-action',
  'other sites, which administrators of the datacenter pair': 'site pairing-code',
  'a paired site, whose token is no user: backup/sites.test.ts': 'token-hash standby active uids',
  'health checks of Ceph, which belong to the datacenter': 'ttl',
  'administrators of realms: realms.test.ts':
    'acr-values audiences base_dn bind_dn capath cert certkey client-id client-key domain filter group_classes group_dn ' +
    'group_filter group_name_attr groups-claim issuer-url prompt realm scopes server sync-defaults-options sync_attributes ' +
    'tfa user_attr user_classes username-claim',
};
const exemptionReasons = new Map(
  Object.entries(exemptOptions).flatMap(([reason, names]) =>
    names.split(' ').map((name) => [name, reason] as const),
  ),
);

/**
 * Returns true for booleans, numbers and enums, which cannot reference a resource. VMIDs are the exception.
 */
function isPlain(schema: object): boolean {
  const { type, enum: choices, format } = schema as { type?: string; enum?: unknown; format?: string };
  if (format === 'pve-vmid') return false;
  return choices !== undefined || type === 'boolean' || type === 'integer' || type === 'number';
}

const baseName = (option: string): string => option.replace(/\d+$/, '');

export interface ForeignCase extends Reference {
  readonly method: Method;
  readonly option: string;
}

/**
 * Looks up the reference for an option: first by method, then by area (`cluster.mapping.dir`, `lxc`), then by
 * option name alone.
 */
function referenceOf(
  { id }: Method,
  option: string,
): readonly [key: string, reference: Reference] | undefined {
  const parts = id.split('.');
  const areas = parts.map((_part, i) => `${parts.slice(0, parts.length - i).join('.')}:${baseName(option)}`);
  const key = [...areas, baseName(option)].find((candidate) => Object.hasOwn(references, candidate));
  return key === undefined ? undefined : [key, references[key] as Reference];
}

/**
 * Returns a test case for each option of a mutating method that references a resource. For numbered options
 * such as `net0` and `net1`, only the first is tested.
 */
export function foreignCases(methods: readonly Method[] = allMethods()): ForeignCase[] {
  return methods
    .filter(({ verb }) => verb !== 'GET')
    .flatMap((method) =>
      Object.keys(method.params.properties)
        .filter((option) => !/[1-9]$|\d0$/.test(option))
        .flatMap((option) => {
          const [, reference] = referenceOf(method, option) ?? [];
          return reference && reference.foreign.length > 0 && !isPlain(method.params.properties[option] ?? {})
            ? [{ method, option, ...reference }]
            : [];
        }),
    );
}

/**
 * Returns the errors for `./ryokan check`: options that are not classified, and entries that match no option.
 */
export function unclassifiedOptions(methods: readonly Method[] = allMethods()): string[] {
  const unused = new Set([...Object.keys(references), ...exemptionReasons.keys()]);
  const missing = new Set<string>();
  for (const method of methods.filter(({ verb }) => verb !== 'GET')) {
    for (const [option, schema] of Object.entries(method.params.properties)) {
      const [key] = referenceOf(method, option) ?? [];
      const name = baseName(option);
      const { bootTest, imported = bootTest } = declaredTraits(schema);
      // A guest option that an untrusted source may set references nothing outside its guest.
      if (key === undefined && imported) continue;
      unused.delete(key ?? name);
      if (key === undefined && !isPlain(schema) && !exemptionReasons.has(name))
        missing.add(`${method.id}: ${option}`);
    }
  }
  return [
    ...[...missing].map(
      (label) =>
        `${label}: can it name what belongs to others? Say so in test/support/access/foreign-values.ts`,
    ),
    ...[...unused].map((entry) => `test/support/access/foreign-values.ts: no option is called '${entry}'`),
  ];
}
