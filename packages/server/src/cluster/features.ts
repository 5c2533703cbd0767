/**
 * Feature flags for capabilities added after the first release with cluster support. Nodes of two adjacent
 * releases run together during an upgrade, so a feature must not be used until the older node supports it.
 * Each node publishes its list in cluster.json.
 */
import type { Member, Members } from './members-document.ts';

/**
 * Never remove or reuse a name.
 * - `news`: the node streams its resources and tasks to its peers, and presents its certificate when calling
 *   them.
 * - `guest-uid`: the node accepts `uid` and `rtime` in the `meta` key of a guest config.
 * - `replica-set-aside`: the node sets its former disks of a guest aside before it receives a replica of that guest.
 * - `later-members`: the node starts a guest whose disks or network devices have members that it does not know.
 * - `http-notifications`: the node sends to webhook and Gotify targets, and evaluates the `expression` of a matcher.
 * - `smtp-oauth2`: the node logs in to mail servers with OAuth 2.
 * - `vote-order`: the node derives the voters from `voteOrder` in cluster.json.
 * - `health`: the node reports the results of its health checks to its peers.
 * - `ceph`: the node copies the configuration of the managed Ceph cluster to /etc/ceph, and asks Ceph before it reboots.
 * - `selftest`: the node builds and removes the temporary files of a self-test.
 * - `ha-freeze`: the node acknowledges pings, and can take over a guest whose frozen instance still holds image locks.
 * - `ha-resign`: the node obeys `ha-manager fence`, and its manager recovers the guests that a node has released.
 * - `tpm-qcow2`: the node starts a VM whose TPM state is a qcow2 image.
 * - `krbd-fence`: the node blocklists the recorded kernel clients of a Ceph image before it starts an HA guest.
 * - `san-reservations`: the node registers with reserved LUNs, and locks a failed node out of them.
 * - `applications`: the node merges the `oci-config` of a container with its options at each start.
 * - `sites`: the node reads and serves the backups of paired sites, and holds starts until a second site has reported.
 * - `standby`: the node refuses to start a guest that has a standby mark.
 * - `hardware-comment`: the node reads the hardware version and `meta` of a backed-up guest from comments in its config.
 * - `interface-names`: the node builds the virtual hardware that this option of a VM asks for.
 * - `ci-instance`: the node gives cloud-init the instance ID that this option of a VM keeps.
 * - `encrypted-state`: the node loads the encrypted saved state of a VM.
 */
export const ownFeatures = [
  'news',
  'guest-uid',
  'replica-set-aside',
  'later-members',
  'http-notifications',
  'smtp-oauth2',
  'vote-order',
  'health',
  'ceph',
  'selftest',
  'ha-freeze',
  'ha-resign',
  'tpm-qcow2',
  'krbd-fence',
  'san-reservations',
  'applications',
  'sites',
  'standby',
  'hardware-comment',
  'interface-names',
  'ci-instance',
  'encrypted-state',
] as const;

/**
 * The `apiversion` that a joining node states. Its features are unknown until it is a member, and older clusters
 * reject any new parameter. Nodes without `guest-uid` state none.
 */
export const applicantApiVersion = 3;

export type Feature = (typeof ownFeatures)[number];

export const hasFeature = (member: Pick<Member, 'features'>, feature: Feature): boolean =>
  member.features?.includes(feature) === true;

/** Use this to gate changes to shared documents that older nodes could not read. */
export const everyNodeHas = ({ nodes }: Members, feature: Feature): boolean =>
  Object.values(nodes).every((member) => hasFeature(member, feature));
