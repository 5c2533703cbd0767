/**
 * Feature flags. Nodes of two adjacent releases run together during an upgrade, so a new capability must not be used
 * until the other nodes have it. Each node publishes its flags in cluster.json. Never reuse a name.
 *
 * Both tables map a flag to the release that removes it from the table. `./ryokan check` rejects an expired entry.
 */
import type { Member, Members } from './members-document.ts';

/**
 * The flags that the previous release lacks, each with a comment on what the node can do. When one expires, delete its
 * checks and the code whose comments name it, and move it to `retiredFlags`.
 */
export const activeFlags = {
  /** The node lists the consequences in the response to a dry run. */
  consequences: '0.5.0',
  /** The node accepts `started-by` when another node starts its part of a job. */
  'job-starter': '0.5.0',
  /** The node states its release in its forwarding tokens. */
  'stated-release': '0.5.0',
  /** The node does not require the CPU flag topoext of a migration target. */
  'implied-topoext': '0.5.0',
  /** The node needs no fields that turn on what every supported node does in a migration or replication. */
  'implied-transfer-options': '0.5.0',
  /** The node starts a container that has a variable of several lines. */
  'multi-line-variables': '0.5.0',
  /** The node loads the encrypted saved state of a VM. */
  'encrypted-state': '0.5.0',
  /** The node accepts the option `permanent` in removals. */
  trash: '0.5.0',
  /** The node knows the job type `power`. */
  'power-jobs': '0.5.0',
  /** The node updates guests, and knows the job type `update`. */
  'guest-updates': '0.5.0',
  /** The node knows the guest option `stack`. */
  stacks: '0.5.0',
  /**
   * The node sends the disks of every stopped VM as an increment, which all supported nodes accept. When this expires,
   * delete migration/qemu/receive-images.ts and the method `qemuMigrationDisksSent`.
   */
  'stopped-increments': '0.5.0',
} as const satisfies Record<string, string>;

/** Every supported node has these flags. They are published only because the previous release checks them. */
export const retiredFlags = {
  news: '0.5.0',
  'guest-uid': '0.5.0',
  'replica-set-aside': '0.5.0',
  'later-members': '0.5.0',
  'http-notifications': '0.5.0',
  'smtp-oauth2': '0.5.0',
  'vote-order': '0.5.0',
  health: '0.5.0',
  ceph: '0.5.0',
  selftest: '0.5.0',
  'ha-freeze': '0.5.0',
  'ha-resign': '0.5.0',
  'tpm-qcow2': '0.5.0',
  'krbd-fence': '0.5.0',
  'san-reservations': '0.5.0',
  applications: '0.5.0',
  sites: '0.5.0',
  standby: '0.5.0',
  'hardware-comment': '0.5.0',
  'interface-names': '0.5.0',
  // Release 0.4.0 recognizes a supported node by this flag (supported-release.ts), so 0.5.0 must still publish it.
  'ci-instance': '0.6.0',
} as const satisfies Record<string, string>;

export const ownFeatures: readonly string[] = [...Object.keys(retiredFlags), ...Object.keys(activeFlags)];

export type Feature = keyof typeof activeFlags;

export const hasFeature = (member: Pick<Member, 'features'>, feature: Feature): boolean =>
  member.features?.includes(feature) === true;

/** Use this to gate changes to shared documents that the previous release could not read. */
export const everyNodeHas = ({ nodes }: Members, feature: Feature): boolean =>
  Object.values(nodes).every((member) => hasFeature(member, feature));
