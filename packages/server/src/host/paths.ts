/**
 * Paths inside a node's data directory (`--data`, by default /var/lib/ryokan). See data-folder.ts for owners
 * and modes.
 *
 *     config.db               config store; in a cluster, this node's replica of etcd
 *     config-backups/         copies of config.db, made daily and before another version opens it
 *     node.db                 task index, events, locks and undo records of this node
 *     sessions.db             sessions created on this node
 *     metrics.db              metrics history of the node, its guests and its storages
 *     backup-index.db         what has been read from the backups; see storage/backup-index/README.md
 *     node.json               node name, listen address and port
 *     nat-bridge.json         NAT bridge to restore at the next start
 *     sdn-*.json              SDN state that this node has applied
 *     renumbering.json        new addresses of the cluster members, until the cluster has recorded them
 *     upgrade-steps.json      the data upgrades that have run; see upgrade/README.md
 *     guest-known-hosts       SSH host keys of guests, which `ryokan ssh` has recorded
 *     known-images.json       the images behind the digests of registries, which spares checks a pull
 *     ceph-osd-keys.json      keys of encrypted OSDs, for the node's config backup; mode 0600
 *     ha-freeze.json          the last freeze of the HA guests
 *     initial-admin-password  mode 0600
 *     reserve                 32 MiB that are released for the databases when the disk is full
 *     reserve-start           8 MiB that are released when the node starts on a full disk
 *     reserve-inodes/         empty files that are released when the node starts without free inodes
 *     backup-runs/            scheduled backups in progress, so that a crash can be reported
 *     before-join/            the files that a join has merged or replaced
 *     before-restore/         the node that `restore-node` has replaced
 *     inherited-volumes/      marks of the volumes that the original node had before `restore-node`
 *     bitmaps/                dirty bitmaps of stopped VMs; see guests/qemu/saved-bitmaps/
 *     created-volumes/        marks of the volumes that this node has allocated on shared storages
 *     unpacked-images/        links to the storages' caches; see storage/sources/oci/unpacked-images.ts
 *     disk-probe              rewritten while HA is in use, to detect a failed disk; see cluster/fencing/disk-probe.ts
 *     drivers/                external storage drivers
 *     health/                 open findings of the health checks, and their history
 *     outages/                guests that should run but do not; see guests/core/outages.ts
 *     pki/                    certificates and keys; tpm/ has the CA that signs the keys of guest TPMs
 *     replication/            state of the replicas on this node
 *     replication-bases/      volumes that have sync points; see replication/lxc/sync-points.ts
 *     selftest/               report of the last self-test, and what a running one has created
 *     staged-volumes/         records of the volumes that hold changes to replicas
 *     storage/                the storage `local`: images/, template/iso/, template/cache/, dump/, snippets/, import/
 *     storage-state/          what storage drivers remember about their backends, such as a folder's file system
 *     spool/                  uploads in progress, owned by the gateway user
 *     log/                    daemon.log (with --detach), access/, audit/, tasks/, qemu/<vmid>.log, lxc/<vmid>.log
 *     run/                    daemon.sock, gateway.sock, worker.sock
 *       daemon.pid            prevents a second daemon from using this directory
 *       code-cache/           compiled code of the workers; emptied at each start
 *       control-group         name of the parent cgroup of this node's guests
 *       no-quorum             exists while the cluster has no quorum
 *       refused-edits.json    edits of /etc/pve that were refused, for the health check
 *       confined/<vmid>/      what each process of a VM sees in place of qemu/; see guests/qemu/confinement/
 *       firewall/             guest network devices that the firewall protects
 *       gateway/              copies of the gateway program and the Web UI that the gateway user can read
 *       qemu/, lxc/           sockets, PID files and other runtime files of each guest
 *       unpacked/             disks temporarily unpacked from archives for file restore
 */
import { join } from 'node:path';

export interface DataPaths {
  readonly root: string;
  readonly configDb: string;
  /** Backups of `configDb`. See config-store/backups.ts. */
  readonly configBackups: string;
  readonly nodeDb: string;
  /** Database of the sessions created on this node. */
  readonly sessionsDb: string;
  /** Metrics of the node, its guests and its storages. */
  readonly metricsDb: string;
  readonly backupIndex: string;
  readonly nodeJson: string;
  /** File that reserves space for the databases in case the disk fills up. See space-reserve.ts. */
  readonly reserve: string;
  readonly initialPassword: string;
  readonly pki: string;
  readonly storage: string;
  readonly spool: string;
  readonly log: string;
  readonly taskLogs: string;
  readonly auditLog: string;
  readonly run: string;
  readonly daemonSocket: string;
  readonly relaySocket: string;
  readonly gatewaySocket: string;
  readonly workerSocket: string;
  readonly ready: string;
  /** Copies of the gateway script and the Web UI that the gateway user can read. */
  readonly gatewayFiles: string;
  readonly qemuRun: string;
  readonly lxcRun: string;
}

export function dataPaths(root: string): DataPaths {
  const run = join(root, 'run');
  return {
    root,
    configDb: join(root, 'config.db'),
    configBackups: join(root, 'config-backups'),
    nodeDb: join(root, 'node.db'),
    sessionsDb: join(root, 'sessions.db'),
    metricsDb: join(root, 'metrics.db'),
    backupIndex: join(root, 'backup-index.db'),
    nodeJson: join(root, 'node.json'),
    reserve: join(root, 'reserve'),
    initialPassword: join(root, 'initial-admin-password'),
    pki: join(root, 'pki'),
    storage: join(root, 'storage'),
    spool: join(root, 'spool'),
    log: join(root, 'log'),
    taskLogs: join(root, 'log', 'tasks'),
    auditLog: join(root, 'log', 'audit'),
    run,
    daemonSocket: join(run, 'daemon.sock'),
    relaySocket: join(run, 'relay.sock'),
    gatewaySocket: join(run, 'gateway.sock'),
    workerSocket: join(run, 'worker.sock'),
    ready: join(run, 'ready'),
    gatewayFiles: join(run, 'gateway'),
    qemuRun: join(run, 'qemu'),
    lxcRun: join(run, 'lxc'),
  };
}

/** Certificates and keys with which this node authenticates within its cluster. */
export interface ClusterFiles {
  /** Bundle of the CA certificates that this node trusts. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** This node's own CA certificate. */
  readonly authority: string;
  readonly authorityKey: string;
  /** A new node certificate that the other nodes do not trust yet. */
  readonly next: string;
}

export function clusterFiles(paths: DataPaths): ClusterFiles {
  const at = (name: string) => join(paths.pki, 'cluster', name);
  return {
    ca: at('ca.pem'),
    cert: at('node.pem'),
    key: at('node.key'),
    authority: at('authority.pem'),
    authorityKey: at('authority.key'),
    next: at('next.pem'),
  };
}
