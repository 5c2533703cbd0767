/** The rows of docs/performance.md. A benchmark fills a row by giving a figure the row's ID. */

export interface Row<Id = RowId> {
  readonly id: Id;
  readonly bench: string;
  readonly work: string;
}

interface Section {
  readonly title: string;
  readonly rows: readonly Row<string>[];
  /** What a reader needs to interpret the rows. Sizes belong to the figures, so that they are those of the run. */
  readonly notes: readonly string[];
}

export const sections = [
  {
    title: 'Node',
    rows: [
      { id: 'start-up', bench: 'start-up', work: '`ryokan up --detach` until the API responds' },
      { id: 'list', bench: 'commands', work: '`qm list`' },
      { id: 'tree', bench: 'first-paint', work: 'Web UI until the tree shows the guests' },
      { id: 'idle-memory', bench: 'idle', work: 'Idle memory without guests' },
      { id: 'idle-cpu', bench: 'idle', work: 'Idle CPU usage, as a share of one core' },
    ],
    notes: [
      'Chromium loads the Web UI with an empty cache and without a GPU.',
      'Memory is the sum of the resident set sizes of the daemon, the gateway and the spare worker, so their shared pages count more than once.',
    ],
  },
  {
    title: 'Guests',
    rows: [
      { id: 'vm-start', bench: 'vm-start', work: 'Start of a VM, until QEMU responds' },
      { id: 'launch', bench: 'launch', work: 'Launch of a new VM from a cached image' },
      { id: 'container-start', bench: 'lxc', work: 'Start of a BusyBox container' },
      {
        id: 'application',
        bench: 'application',
        work: 'Start of nginx from an OCI image, without a network',
      },
      { id: 'stack', bench: 'stack', work: 'Launch of a stack of three services, until they are healthy' },
      { id: 'firewall', bench: 'network', work: 'TCP throughput between two containers with the firewall' },
    ],
    notes: [
      'The starts exclude the boot of an operating system.',
      "The stack has nginx, a small program and PostgreSQL, from a registry on the node. Ryokan's time includes creating and booting the guest, while the baseline uses a running engine.",
      'The traffic uses one core. Established connections skip the firewall rules, and the cost of opening one is not measured.',
    ],
  },
  {
    title: 'Backup and storage',
    rows: [
      { id: 'archive', bench: 'backup', work: 'Backup of a running VM to a VMA archive' },
      { id: 'full-backup', bench: 'backup', work: 'First deduplicated backup of a running VM' },
      { id: 'backup-size', bench: 'backup', work: 'Size of that backup' },
      { id: 'increment', bench: 'backup', work: 'Incremental backup' },
      { id: 'restore', bench: 'restore', work: 'Restore of a deduplicated VM' },
      { id: 'files-backup', bench: 'many-files', work: 'First deduplicated backup of a stopped container' },
      { id: 'files-restore', bench: 'many-files', work: 'Restore of that container' },
      { id: 'folder-listing', bench: 'file-restore', work: 'Opening a folder of a container backup' },
      { id: 'file-restore', bench: 'file-restore', work: 'Restore of one small file from it' },
      { id: 's3-backup', bench: 's3', work: 'Backup of a stopped VM to S3' },
      { id: 's3-restore', bench: 's3', work: 'Restore of a container from S3' },
      { id: 'standby', bench: 'standby', work: 'Update of a standby, with 1 % of its chunks changed' },
    ],
    notes: [
      'In `backup`, `restore` and `s3`, the data consists of programs and libraries. In `backup`, the VM is paused, so that it takes no CPU time, and each tool reads the disk with an empty page cache. In `restore`, both read from the page cache. Restores include flushing the result to disk.',
      'borg uses chunks of 4 MiB and zstd. restic and rclone use their defaults, so restic also encrypts, and rclone copies the data as one file without compressing it.',
      "The container's files have up to 4 KB each. Only Ryokan's times include creating and mounting its volume.",
      'The bucket is an in-memory server behind a proxy that adds 30 ms to each round trip.',
      "The standby's data is incompressible, and its source is a local folder.",
      '[Decision 23](decisions/0023-data-path.md#costs) explains where the time goes.',
    ],
  },
  {
    title: 'A large installation',
    rows: [
      { id: 'large-guests', bench: 'many-backups', work: 'List of all guests' },
      { id: 'large-listing', bench: 'many-backups', work: 'List of the backups on a storage' },
      { id: 'large-preview', bench: 'many-backups', work: 'Preview of a prune of that storage' },
      {
        id: 'large-backup',
        bench: 'many-backups',
        work: 'Backup of a VM without disks to it, with its prune',
      },
    ],
    notes: [
      'The backups are deduplicated. The first request after they were written fills the index of backups, and is not counted.',
    ],
  },
  {
    title: 'Clusters',
    rows: [
      { id: 'migration', bench: 'migration', work: 'Live migration of an idle VM on shared storage' },
      { id: 'first-migration', bench: 'migration', work: 'The same, as the first task of idle nodes' },
      { id: 'memory-migration', bench: 'transfer', work: 'Live migration of a VM whose memory is full' },
      { id: 'disk-migration', bench: 'transfer', work: 'Live migration of a VM with a local disk' },
      {
        id: 'failover',
        bench: 'failover',
        work: 'Power failure of a node, until its first HA guest has started elsewhere',
      },
      { id: 'last-failover', bench: 'failover', work: 'The same, until the last one has started' },
    ],
    notes: [
      'Ryokan and the baselines encrypt each migration. Proxmox VE migrates through `ssh`. In `transfer`, the data is incompressible.',
      'Without KVM, a VM is paused while its memory is copied. [Decision 19](decisions/0019-migration-tunnel.md#costs) explains where the time goes.',
      'The HA guests are on a shared folder. Most of a failover is the [wait](guide/failover.md) until the failed node is certain to have stopped them. ' +
        '[Failover by storage](decisions/0022-riding-out-outages.md#failover-by-storage) has the times for NFS, Ceph and iSCSI.',
    ],
  },
] as const satisfies readonly Section[];

export type RowId = (typeof sections)[number]['rows'][number]['id'];

export const rows: readonly Row[] = sections.flatMap((section): readonly Row[] => section.rows);
