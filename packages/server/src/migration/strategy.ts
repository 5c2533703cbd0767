/** The part of a migration that depends on the guest type. It is implemented in qemu/ and lxc/. */

import type { GuestConfigFile } from '../guests/core/config/config-file.ts';
import type { GuestDisk } from '../guests/core/driver.ts';
import type { GuestLock } from '../guests/core/guest-lock.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { StoredGuest } from '../guests/core/guest-store.ts';
import type { Guest, LockedGuest } from '../guests/guest.ts';
import type { ReplicationJob } from '../replication/jobs.ts';
import type { TaskContext } from '../tasks/task.ts';
import type { TargetTask } from '../transfer/target-task.ts';
import type { RemoteMigrationStrategy } from './remote/strategy.ts';
import type { MigrationRequest } from './request.ts';
import type { MigrationServices } from './services.ts';

export interface TargetReplica {
  readonly job: ReplicationJob;
  /**
   * True if the replica does not exist yet and is created only for this migration. The replication job ends
   * when the migration ends.
   */
  readonly isSeed: boolean;
  /** The replicated volumes, including their snapshots. The IDs omit the base volume of a linked clone. */
  readonly volids: readonly string[];
}

export interface PlannedVolume {
  readonly volid: string;
  /** Storage on the target node. */
  readonly storage: string;
  /** True if the target node uses its replica instead of a copy. */
  readonly isReplica?: boolean;
}

export interface MigrationStrategy {
  /** Returns all volumes that the guest needs on the target node, whether they are local or shared. */
  volumesIn(file: GuestConfigFile): GuestDisk[];
  /** Returns whether the guest has snapshots on local volumes that only replication can transfer. */
  needsReplicationSeed(services: GuestServices, guest: Guest): Promise<boolean>;
  /** Returns the volumes to transfer, with their target storages. Throws if the guest cannot be migrated. */
  plan(migration: ProposedMigration): Promise<{ readonly volumes: readonly PlannedVolume[] }>;
  /** Transfers the guest. Resolves once the target node owns it and this node has released it. */
  send(migration: OutgoingMigration): Promise<void>;
  /** Receives the guest and takes ownership. `offer` is the offer that `send` created on the source node. */
  receive(migration: IncomingMigration, offer: MigrationOffer): Promise<void>;
  /** Starts the migration task for HA, and returns its UPID. The task copies local volumes. */
  startTask(services: MigrationServices, vmid: number, target: string, user: string): Promise<string>;
  /**
   * True if an HA move always needs a migration task. If false, HA moves a guest whose volumes are all shared
   * by just transferring its config.
   */
  readonly alwaysNeedsTask: boolean;
  /** Returns the paths of a stopped guest's shared volumes that may still be mounted on this node. */
  mountedSharedVolumes?(services: GuestServices, vmid: number, file: GuestConfigFile): Promise<string[]>;
  readonly remote: RemoteMigrationStrategy;
}

/** A migration that has not started yet. */
export interface ProposedMigration {
  readonly services: GuestServices;
  readonly guest: Guest;
  readonly request: MigrationRequest;
  /** Undefined if the target node has no replica and needs none. */
  readonly replica: TargetReplica | undefined;
}

/** A migration on the source node. The request includes the defaults from the datacenter options. */
export interface OutgoingMigration extends ProposedMigration, TargetTask {
  readonly guest: LockedGuest;
  /** Rate limit in bytes per second, or undefined if unlimited. */
  readonly rateLimit: number | undefined;
}

/** A migration on the target node. */
export interface IncomingMigration {
  readonly services: GuestServices;
  readonly vmid: number;
  readonly lock: GuestLock;
  /** The locked guest as stored on the source node. */
  readonly origin: StoredGuest;
  readonly task: TaskContext;
}

/** The fields that the source node sends for both guest types. */
export interface MigrationOffer {
  readonly source: string;
  /** Digest of the locked config. The target node waits until it sees this version. */
  readonly digest: string;
  /** CIDR of the migration network. */
  readonly network?: string;
}
