/**
 * The names under which the command line client is installed. The help text, the links of `up`, and the
 * links, man pages and completions of the Debian package are all generated from this table.
 */

export interface ClientCommand {
  readonly name: string;
  /** The folder in which Proxmox VE has the command. Scripts and sudo rules use the full path. */
  readonly folder: '/usr/bin' | '/usr/sbin';
  readonly summary: string;
}

export const clientCommands: readonly ClientCommand[] = [
  { name: 'qm', folder: '/usr/sbin', summary: 'manage virtual machines' },
  { name: 'qmrestore', folder: '/usr/sbin', summary: 'restore a virtual machine from a backup' },
  { name: 'pct', folder: '/usr/sbin', summary: 'manage containers' },
  { name: 'vzdump', folder: '/usr/bin', summary: 'back up guests' },
  { name: 'pvesm', folder: '/usr/sbin', summary: 'manage storages' },
  { name: 'pvesr', folder: '/usr/bin', summary: 'manage replication jobs' },
  { name: 'pveceph', folder: '/usr/bin', summary: 'manage Ceph on the disks of the nodes' },
  { name: 'pveam', folder: '/usr/bin', summary: 'manage container templates' },
  { name: 'pveum', folder: '/usr/sbin', summary: 'manage users and permissions' },
  { name: 'pvecm', folder: '/usr/bin', summary: 'manage the cluster' },
  { name: 'pvenode', folder: '/usr/bin', summary: 'manage the node and its tasks' },
  { name: 'pvesh', folder: '/usr/bin', summary: 'call the API from the shell' },
  { name: 'pvereport', folder: '/usr/bin', summary: 'print a system report without secrets' },
  { name: 'pveversion', folder: '/usr/bin', summary: 'show the versions of the API and the components' },
  { name: 'pve-firewall', folder: '/usr/sbin', summary: 'show the state of the firewall' },
  {
    name: 'pve-network-interface-pinning',
    folder: '/usr/bin',
    summary: 'pin the names of the network interfaces',
  },
  { name: 'ha-manager', folder: '/usr/sbin', summary: 'manage high availability' },
];
