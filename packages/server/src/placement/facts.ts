/** Facts about a node, from the cluster's configuration and from the node's own report. */
import type { AnyText, TextsByProperty } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import type { MappingKind } from '../guests/core/mappings.ts';
import { replicaBlockingReason, replicationJobs } from '../replication/jobs.ts';
import { hasDevice, type NodeDevice } from './qemu/node-devices.ts';
import type { ReplicaQuery } from './requirements.ts';
import { isOnNode } from './storages.ts';

/** An absent member is unknown: the node was not asked or did not respond. */
export interface NodeReport {
  /** Why the node cannot run any HA guest. */
  readonly haProblem?: AnyText | undefined;
  /** Total memory in bytes. */
  readonly memory?: number;
  readonly bridges?: readonly string[] | undefined;
  readonly cpuFlags?: readonly string[] | undefined;
  /** IDs of the mappings whose hardware is present. */
  readonly mappings?: Partial<Record<MappingKind, readonly string[] | undefined>>;
  /** Names of the failed probes. Failed start checks are in `refusals` instead. */
  readonly unavailable?: readonly string[];
  readonly refusals?: Readonly<Record<string, { readonly reason: string; readonly texts?: TextsByProperty }>>;
  /** Names of the probes that had no result in time. */
  readonly undetermined?: readonly string[];
}

export interface NodeFacts extends NodeReport {
  readonly node: string;
  hasStorage(name: string): boolean;
  hasMapping(device: NodeDevice): boolean;
  isReplicaTarget(vmid: number): boolean;
  replicaProblem(replica: ReplicaQuery): AnyText | undefined;
}

export const factsOf = (
  { store, storage }: Pick<GuestServices, 'store' | 'storage'>,
  node: string,
  report: NodeReport = {},
): NodeFacts => ({
  ...report,
  node,
  hasStorage: (name) => isOnNode({ storage }, name, node),
  hasMapping: (device) => hasDevice(store, device, node),
  isReplicaTarget: (vmid) => replicationJobs(store).some((job) => job.vmid === vmid && job.target === node),
  replicaProblem: (replica) => replicaBlockingReason(store, { ...replica, node }),
});
