/** Turns the user's choices and the nodes' inventories into a checked plan. Changes nothing. */
import { formatRange, parseNetwork } from '@ryokan/api/ip-address.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import {
  type CephInventory,
  type CephSetupChoices,
  type cephSetupPlan,
  defaultCephPool,
  isIncludedInAllDisks,
} from '@ryokan/api/methods/ceph/setup.ts';
import { type AnyText, capitalized, msg, textIn, withTexts } from '@ryokan/api/text.ts';
import { isOnDevice } from '../../storage/hardware/disks/disk.ts';
import {
  copies,
  type DiskSizes,
  failureDomainOf,
  forecastCapacity,
  hasCopiesOnOneDisk,
  sharedDiskFailure,
  sum,
  survivedFailures,
} from './capacity.ts';
import {
  addressProblems,
  blocker,
  clockProblems,
  familyProblems,
  linkProblems,
  memoryProblems,
  mtuProblems,
  type Problem,
  warning,
} from './checks.ts';
import { candidateNetworks, type NodeSurvey, type PathProbe, type Survey } from './survey.ts';

type PlanResult = ResultOf<typeof cephSetupPlan>;
type CheckName = PlanResult['checks'][number]['check'];
export type PlannedDisk = CephInventory['disks'][number];

export interface PlannedNode extends NodeSurvey {
  readonly disks: readonly PlannedDisk[];
  readonly isMonitor: boolean;
  readonly isManager: boolean;
}

export interface SetupPlan {
  readonly network: string | undefined;
  readonly nodes: readonly PlannedNode[];
  readonly problems: Readonly<Record<CheckName, readonly Problem[]>>;
}

export interface PlanInput {
  readonly choices: CephSetupChoices;
  readonly survey: Survey;
  readonly probes: readonly PathProbe[];
  /** IDs of the storages that this setup has not created. */
  readonly storages: readonly string[];
  /** The nodes that already have a monitor, from an unfinished run. */
  readonly monitors: readonly string[];
  /** The choice of an unfinished run. */
  readonly wasEncrypted?: boolean | undefined;
}

/** Clears the host bits, so that `10.0.0.5/24` means the same as `10.0.0.0/24`. */
export function normalizeNetwork(text: string): string {
  const range = parseNetwork(text);
  return range && formatRange(range).includes('/') ? formatRange(range) : text;
}

/** Returns the public network and then the cluster network, or nothing if the user must still choose. */
export function chosenNetworks(choices: CephSetupChoices, survey: Survey): string[] {
  const common = candidateNetworks(survey).filter(({ complete }) => complete);
  const network = choices.network ?? (common.length === 1 ? common[0]?.network : undefined);
  if (network === undefined) return [];
  return [...new Set([network, choices['cluster-network'] ?? network].map(normalizeNetwork))];
}

export const diskSizesOf = (nodes: readonly PlannedNode[]): DiskSizes =>
  nodes.map(({ disks }) => disks.map(({ size }) => size)).filter((sizes) => sizes.length > 0);

/** Returns a value that is the same for all partitions of one disk. */
const diskKey = ({ devpath, type }: PlannedDisk): string =>
  type === 'partition' ? devpath.replace(/(?<!\d)\d+$/, '') : devpath;

/** Adds up the partitions of each disk, because they fail together. */
const physicalSizesOf = (nodes: readonly PlannedNode[]): DiskSizes =>
  nodes
    .map(({ disks }) =>
      [...new Set(disks.map(diskKey))].map((key) =>
        sum(disks.filter((disk) => diskKey(disk) === key).map(({ size }) => size)),
      ),
    )
    .filter((sizes) => sizes.length > 0);

const diskCountsOf = (nodes: readonly PlannedNode[]): number[] =>
  physicalSizesOf(nodes).map(({ length }) => length);

export function planSetup({
  choices,
  survey,
  probes,
  storages,
  monitors,
  wasEncrypted,
}: PlanInput): SetupPlan {
  const networks = chosenNetworks(choices, survey);
  const nodes = assignRoles(survey.nodes, choices.disks, monitors);
  const name = choices.name ?? defaultCephPool;
  const noNetwork = msg`[ceph.setupChooseNetwork] Choose the network for Ceph with the option network`;
  const nameTaken = msg`[ceph.setupNameTaken] A storage named '${name}' already exists. Choose another name`;
  return {
    network: networks[0],
    nodes,
    problems: {
      nodes: nodeProblems(survey),
      network:
        networks.length === 0
          ? [blocker(noNetwork)]
          : [...familyProblems(networks), ...networks.flatMap((net) => addressProblems(nodes, net))],
      mtu: networks.flatMap((network) => mtuProblems(nodes, network, probes)),
      link: networks.flatMap((network) => linkProblems(nodes, network)),
      clocks: clockProblems(nodes),
      memory: nodes.flatMap((node) =>
        memoryProblems(node, node.disks.filter(({ osd }) => !osd).length, node.isMonitor),
      ),
      disks: [
        ...unknownDisks(nodes, choices.disks),
        ...encryptionProblems(nodes, choices.encrypted === true, wasEncrypted),
        ...(choices.encrypted ? keyWarnings(nodes) : []),
        ...sharedLuns(nodes),
        ...layoutProblems(nodes),
        ...nodes.flatMap(diskWarnings),
      ],
      storage: storages.includes(name) ? [blocker(nameTaken)] : [],
    },
  };
}

/**
 * `all` leaves out partitions and USB disks, which are rarely meant. The OSDs of an unfinished run always count,
 * because the pool uses them whether or not they are listed.
 */
function chosenDisks({ node, inventory }: NodeSurvey, disks: string | undefined): PlannedDisk[] {
  const listed = disks?.split(',') ?? [];
  const hasOsdPartition = (disk: string) =>
    inventory.disks.some(
      ({ devpath, osd, type }) =>
        osd && type === 'partition' && devpath !== disk && isOnDevice(devpath, disk),
    );
  return inventory.disks.filter(({ devpath, type, osd }) => {
    if (osd) return !hasOsdPartition(devpath);
    return disks === 'all' ? isIncludedInAllDisks({ type }) : listed.includes(`${node}:${devpath}`);
  });
}

/** Monitors need an odd number. There are enough managers to outlast every failure that leaves a quorum. */
function assignRoles(
  all: readonly NodeSurvey[],
  disks: string | undefined,
  existing: readonly string[],
): PlannedNode[] {
  const nodes = all.map((node) => ({ ...node, disks: chosenDisks(node, disks) }));
  const rank = ({ node, disks }: (typeof nodes)[number]) =>
    existing.includes(node) ? 0 : disks.length > 0 ? 1 : 2;
  const count = [5, 3].find((size) => nodes.length >= size) ?? 1;
  const monitors = [...nodes].sort((a, b) => rank(a) - rank(b)).slice(0, count);
  const managers = monitors.slice(0, Math.ceil(count / 2));
  return nodes.map((node) => ({
    ...node,
    isMonitor: monitors.includes(node),
    isManager: managers.includes(node),
  }));
}

export const errorOnNode = (node: string, text: AnyText) => msg`[ceph.setupOnNode] node '${node}': ${text}`;
export const onNode = (node: string, text: AnyText) => capitalized(errorOnNode(node, text));

function nodeProblems({ nodes, failures }: Survey): Problem[] {
  const reasons = [
    ...failures,
    ...nodes.map(({ node, inventory }) => ({ node, error: textIn(inventory, 'blocker') })),
  ];
  const problems = reasons.flatMap(({ node, error }) =>
    error === undefined ? [] : blocker(onNode(node, error)),
  );
  const installed = nodes.filter(({ inventory }) => inventory.version !== undefined);
  if (new Set(installed.map(({ inventory }) => inventory.version?.split('.')[0])).size > 1) {
    const versions = installed.map(({ node, inventory }) => `${node}: ${inventory.version}`).join(', ');
    problems.push(
      blocker(
        msg`[ceph.setupReleasesDiffer] The nodes have different releases of Ceph (${versions}). Install the same one on all`,
      ),
    );
  }
  return problems;
}

function unknownDisks(nodes: readonly PlannedNode[], disks: string | undefined): Problem[] {
  if (disks === undefined || disks === 'all') return [];
  const found = nodes.flatMap(({ node, disks }) => disks.map(({ devpath }) => `${node}:${devpath}`));
  const unknown = disks.split(',').filter((disk) => !found.includes(disk));
  if (unknown.length === 0) return [];
  if (unknown.some((disk) => !disk.includes(':/') || disk.includes(' ')))
    return [
      blocker(
        msg`[ceph.setupDisksSyntax] Name each disk with its node and without spaces, as in 'pve1:/dev/sdb,pve2:/dev/sdb', or use 'all'`,
      ),
    ];
  return [
    blocker(
      msg`[ceph.setupDisksUnusable] These disks are missing, in use, not local or not larger than 5 GiB: ${unknown.join(', ')}. The setup only takes empty disks`,
    ),
  ];
}

/**
 * A LUN of a SAS array looks like a local disk on every attached node. Only the WWNs of arrays (NAA 6) are compared,
 * because cheap SSDs and emulated disks often have identical ones.
 */
function sharedLuns(nodes: readonly PlannedNode[]): Problem[] {
  const pathsByWwn = new Map<string, string[]>();
  for (const { node, disks } of nodes)
    for (const { wwn, devpath } of disks)
      if (wwn?.startsWith('0x6')) pathsByWwn.set(wwn, [...(pathsByWwn.get(wwn) ?? []), `${node}:${devpath}`]);
  return [...pathsByWwn.values()]
    .filter((paths) => paths.length > 1)
    .map((paths) =>
      blocker(
        msg`[ceph.setupSameDisk] These paths lead to the same LUN of a disk array: ${paths.join(', ')}. Choose a separate disk for each OSD`,
      ),
    );
}

/** Existing OSDs are kept, and each unencrypted one exposes data of all guests. */
function encryptionProblems(
  nodes: readonly PlannedNode[],
  isEncrypted: boolean,
  wasEncrypted = isEncrypted,
): Problem[] {
  const hasOsds = nodes.some(({ inventory }) => inventory.disks.some(({ osd }) => osd));
  if (!hasOsds || isEncrypted === wasEncrypted) return [];
  return [
    blocker(
      wasEncrypted
        ? msg`[ceph.setupWasEncrypted] The unfinished setup has already created encrypted OSDs. Use the option encrypted again`
        : msg`[ceph.setupWasUnencrypted] The unfinished setup has already created OSDs without encryption. Destroy them first, or omit the option encrypted`,
    ),
  ];
}

function keyWarnings(nodes: readonly PlannedNode[]): Problem[] {
  if (nodes.filter(({ isMonitor }) => isMonitor).length !== 1) return [];
  return [
    warning(
      msg`[ceph.setupSingleKeyCopy] The only monitor stores the encryption keys on its system disk. If that disk fails, they survive only in the node's backup. After the setup, run a backup to another disk, and store the node recovery key elsewhere`,
    ),
  ];
}

function layoutProblems(nodes: readonly PlannedNode[]): Problem[] {
  const hosts = diskSizesOf(nodes);
  if (hosts.length === 1 && hosts.flat().length >= copies)
    return [
      warning(
        hasCopiesOnOneDisk(hosts, diskCountsOf(nodes))
          ? sharedDiskFailure
          : msg`[ceph.setupSingleNode] All copies are on one node, so Ceph protects only against failed disks`,
      ),
    ];
  if (hosts.length < copies)
    return [
      blocker(
        msg`[ceph.setupTooFewDisks] Ceph keeps three copies. Choose disks on at least three nodes, or at least three disks on a single node, with the option disks`,
      ),
    ];
  const problems: Problem[] = [];
  const totals = hosts.map(sum);
  if (Math.max(...totals) > Math.min(...totals) * 1.5)
    problems.push(
      warning(
        msg`[ceph.setupUnbalanced] The nodes have very different capacities, so part of the larger ones may stay unused`,
      ),
    );
  const types = nodes.flatMap(({ disks }) => disks.map(({ type }) => type));
  if (types.includes('hdd') && types.some((type) => type === 'ssd' || type === 'nvme'))
    problems.push(
      warning(
        msg`[ceph.setupMixedDisks] The pool would mix hard disks and SSDs, and be as slow as the hard disks. Choose one kind`,
      ),
    );
  return problems;
}

const diskWarnings = ({ node, disks }: PlannedNode): Problem[] =>
  disks
    .filter((disk) => disk['system-disk'])
    .map(({ devpath }) =>
      warning(
        msg`[ceph.setupSystemDisk] ${devpath} on node '${node}' is on the disk that holds the configuration (etcd). Ceph's load can delay etcd and cost the cluster its quorum`,
      ),
    );

export const problemsOf = ({ problems }: SetupPlan, wanted: Problem['result']): AnyText[] =>
  Object.values(problems)
    .flat()
    .filter(({ result }) => result === wanted)
    .map(({ text }) => text);

const passed: Readonly<Record<CheckName, AnyText>> = {
  nodes: msg`[ceph.setupNodesOk] All nodes are online and can run Ceph`,
  network: msg`[ceph.setupNetworkOk] Each node has one address in the network`,
  mtu: msg`[ceph.setupMtuOk] Full-size packets pass between the nodes`,
  link: msg`[ceph.setupLinkOk] No single network of Ceph shares all links of the cluster (etcd)`,
  clocks: msg`[ceph.setupClocksOk] The clocks agree`,
  memory: msg`[ceph.setupMemoryOk] The nodes have enough memory`,
  disks: msg`[ceph.setupDisksOk] The disks can hold three copies`,
  storage: msg`[ceph.setupStorageOk] The name of the storage is free`,
};

export function planResult(plan: SetupPlan): PlanResult {
  const hosts = diskSizesOf(plan.nodes);
  const { raw, usable, afterFailure } = forecastCapacity(
    failureDomainOf(hosts) === 'host' ? physicalSizesOf(plan.nodes) : hosts,
  );
  const bit = (value: boolean) => (value ? 1 : 0);
  // A check that could not run must not be listed as passed.
  const isSkipped = (check: CheckName) =>
    (['mtu', 'link'].includes(check) && plan.problems.network.length > 0) ||
    (['mtu', 'link', 'clocks'].includes(check) && plan.nodes.length < 2);
  return {
    ready: bit(problemsOf(plan, 'blocker').length === 0),
    ...(plan.network === undefined ? {} : { network: plan.network }),
    checks: (Object.keys(passed) as CheckName[]).flatMap((check) => {
      const problems = plan.problems[check];
      const rows =
        problems.length > 0 || isSkipped(check) ? problems : [{ result: 'ok' as const, text: passed[check] }];
      return rows.map(({ result, text }) => ({ check, result, ...withTexts({ text }) }));
    }),
    nodes: plan.nodes.map(({ node, inventory, isMonitor, isManager, disks }) => ({
      node,
      install: bit(!inventory.installed),
      monitor: bit(isMonitor),
      manager: bit(isManager),
      disks: disks.map(({ devpath }) => devpath),
    })),
    'failure-domain': failureDomainOf(hosts),
    raw,
    usable,
    'usable-after-failure': afterFailure,
    ...withTexts({ survives: survivedFailures(hosts, diskCountsOf(plan.nodes)) }),
  };
}
