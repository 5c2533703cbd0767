/** Parameters of a migration within the cluster. */
import type { GuestType } from '../guests/core/guest-store.ts';
import type { NameMapping } from './name-mapping.ts';

/** Default for the time that a container gets to shut down, the same as in Proxmox VE. */
export const defaultShutdownTimeoutSeconds = 180;

export interface MigrationRequest {
  readonly type: GuestType;
  readonly vmid: number;
  readonly target: string;
  /** Allow live migration. */
  readonly online: boolean;
  /** Target storages by source storage. Without an entry, the target storage has the same name. */
  readonly storages: NameMapping;
  /** CIDR of the migration network. Overrides the datacenter option. */
  readonly network?: string | undefined;
  /** Migrate a running guest even if the target node cannot read its config. */
  readonly skipConfigCheck?: boolean | undefined;

  // Only for VMs.
  /** Allow live migration of a VM with local disks. */
  readonly withLocalDisks?: boolean | undefined;
  /** Allow migrating a stopped VM that uses devices that only this node has. */
  readonly force?: boolean | undefined;
  /** `insecure` sends the memory and disks of a running VM unencrypted. Overrides the datacenter option. */
  readonly channel?: string | undefined;
  /** Also transfer the VM's conntrack entries. The default is true. */
  readonly withConnections?: boolean | undefined;

  // Only for containers.
  /** Allow shutting down a running container and restarting it on the target node. */
  readonly restart?: boolean | undefined;
  /** Time after which a container that has not shut down is killed. */
  readonly shutdownTimeoutSeconds?: number | undefined;
}
