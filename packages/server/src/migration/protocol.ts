/** What the two nodes of a migration tell each other. */

import type { RunningHardware } from '../guests/qemu/saved-state/save.ts';
import type { VolumeFormat } from '../storage/driver.ts';
import type { StreamFormat } from '../storage/streams/format.ts';
import type { StreamAddress } from '../storage/streams/node-stream.ts';

/** A volume that comes along. */
export interface MovingVolume {
  readonly key: string;
  readonly volid: string;
  readonly format: VolumeFormat;
  /** Bytes. */
  readonly size: number;
  /** Storage of the new node. */
  readonly storage: string;
  /** Made anew there from the configuration, as the image of cloud-init is. */
  readonly generated: boolean;
  /** QEMU sends what it holds with the memory, as it does for the TPM of a running guest. */
  readonly comesWithMemory?: boolean;
  /** The new node has a copy of it by replication, under the same name, but for the base of a linked clone. */
  readonly isReplica?: boolean;
  /** It belongs to a snapshot, or is an unused disk: the running guest does not have it open. */
  readonly isIdle?: boolean;
  /** Nobody writes to it: the new node fetches it in this format, with its snapshots, and gives it the same name. */
  readonly stream?: StreamFormat;
}

/** A running guest writes to it, so that QEMU sends it. */
export const isWritten = ({ generated, stream, comesWithMemory, isIdle }: MovingVolume): boolean =>
  !generated && !stream && !comesWithMemory && !isIdle;

/** A replication job that has the new node as its target: afterwards it copies in the other direction. */
export interface ReversedReplication {
  readonly job: string;
  /** Id of the moment at which the guest changes nodes. */
  readonly moment: string;
  /** The job ends with the migration. */
  readonly isOver?: boolean;
}

/** From the node that has the guest. */
export interface Offer {
  readonly source: string;
  /** Digest of the locked configuration: the new node waits until it has that. */
  readonly digest: string;
  readonly volumes: readonly MovingVolume[];
  /** Absent for a guest that does not run. */
  readonly running?: { readonly hardware: RunningHardware; readonly paused: boolean };
  /** Only the memory and disks of guests whose administrator has chosen so travel in the clear. */
  readonly encrypted: boolean;
  /** Hex; for the connections of a running guest. Older nodes give none: the new node makes one then. */
  readonly key?: string;
  /** CIDR of the network to use. */
  readonly network?: string;
  readonly replication?: ReversedReplication;
  /** Where the new node fetches volumes, by their ids. */
  readonly streams?: Readonly<Record<string, StreamAddress>>;
}

/** From the node that gets it, as soon as it listens. */
export interface Landing {
  readonly host: string;
  /** For the memory; absent for a guest that does not run. */
  readonly port?: number;
  /** For the disks, an NBD export each, named by its key. */
  readonly diskPort?: number;
  /** Hex; absent without encryption. */
  readonly key?: string;
}
