/**
 * Handles disks whose snapshots are layers, meaning files in a backing chain that a running QEMU has open.
 * The storage driver names and moves the files, and this module updates QEMU's block graph to match. Depth 0
 * is the active layer, which the guest writes to.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { LiveLayers, QemuBlockSource } from '../../../storage/core/block-layers.ts';
import { removeThrottleGroups } from '../command-line/throttle-group.ts';
import { abortMirror, endJob, finalize, type Mirror, waitForBlockJobs } from '../copy/block-jobs.ts';
import { driveNodeNames } from '../hotplug/drive-nodes.ts';
import {
  type BlockNode,
  driveGraph,
  flushNode,
  imageNode,
  removeNodes,
  rootNode,
  subtreeNodeNames,
  unusedNodeNames,
} from '../qmp/block-graph.ts';
import type { JsonObject, QmpClient } from '../qmp/client.ts';

/** Builds a qcow2 node with a nested file node, using the same drive options as a VM start. */
export type DescribeImage = (
  source: QemuBlockSource,
  names: { readonly format: string; readonly file: string },
) => JsonObject;

export interface RunningDisk {
  readonly qmp: QmpClient;
  /** Config key of the disk. */
  readonly key: string;
  readonly describe: DescribeImage;
  /** Regular path of the active layer, even if its file has temporarily been renamed. */
  readonly volumePath: string;
  readonly signal?: AbortSignal;
}

/**
 * Returns the job that merges a disk's layers. Its ID is fixed so that the undo step can be registered before
 * the job exists.
 */
export const mergeJob = (key: string): Mirror => ({ job: `snapshot-${key}`, nodes: [] });

/** Returns the layers that QEMU has open for a disk, from top to bottom. */
async function layersOf(qmp: QmpClient, key: string): Promise<BlockNode[]> {
  const layers: BlockNode[] = [];
  for (let node: BlockNode | undefined = await imageNode(qmp, key); node; node = node.backing) {
    layers.push(node);
  }
  return layers;
}

async function layerAt(qmp: QmpClient, key: string, depth: number): Promise<BlockNode> {
  const layer = (await layersOf(qmp, key))[depth];
  if (layer) return layer;
  throw new RyokanError(
    'failed',
    msg`[qemu.snapshotsDiffer] the running VM does not have the same snapshots of '${key}' open as the storage has. Shut down the VM and try again`,
  );
}

/** Returns the paths of the files that QEMU has open for a disk, from top to bottom. */
export async function openFiles(qmp: QmpClient, key: string): Promise<(string | undefined)[]> {
  const nodes = await qmp.execute<{ 'node-name': string; file: string }[]>('query-named-block-nodes', {
    flat: true,
  });
  const paths = new Map(nodes.map((node) => [node['node-name'], node.file]));
  return (await layersOf(qmp, key)).map(({ file }) => file && paths.get(file.name));
}

export function liveLayers(disk: RunningDisk): LiveLayers {
  return {
    moved: (depth, to) => reopenLayer(disk, depth, to),
    commit: (depth, backing, to, replace) => commit(disk, depth, backing, to, replace),
    stream: (depth, backing) => stream(disk, depth, backing),
    // A commit job finds the chain from the root node, but not through the raw node that sizes the EFI disk.
    canCommit: async () => disk.key !== 'efidisk0',
  };
}

/**
 * Reopens a layer's file under its new name. The format node is kept, so the nodes above it are unaffected.
 */
async function reopenLayer(disk: RunningDisk, depth: number, to: QemuBlockSource): Promise<void> {
  if ((await openFiles(disk.qmp, disk.key))[depth] === to.filename) return;
  // The old node may hold a lock on the same file, so reopen without locking first. Locking can be enabled
  // once the old node is gone.
  await exchangeFile(disk, depth, to, 'off');
  if (depth === 0 && to.filename === disk.volumePath) await exchangeFile(disk, depth, to, 'auto');
}

async function exchangeFile(
  { qmp, key, describe }: RunningDisk,
  depth: number,
  to: QemuBlockSource,
  locking: 'auto' | 'off',
): Promise<void> {
  const layer = await layerAt(qmp, key, depth);
  const names = await unusedNodeNames(qmp, key);
  const { file, ...image } = describe(to, { format: layer.name, file: names.file });
  const access = depth === 0 ? {} : { 'read-only': true };
  // Only the format node of a lower layer is read-only. A later merge into this layer makes the format node
  // writable, but QEMU does not pass that on to a file node that was added separately.
  await qmp.execute('blockdev-add', { ...(file as JsonObject), locking });
  try {
    const backing = layer.backing?.name ?? null;
    await qmp.execute('blockdev-reopen', { options: [{ ...image, ...access, file: names.file, backing }] });
  } catch (error) {
    await removeNodes(qmp, [names.file]);
    throw error;
  }
  // A file node that was created together with the image has already been removed by the reopen.
  if (layer.file) await removeNodes(qmp, [layer.file.name]);
}

/**
 * Opens a new overlay image and returns its node name. The snapshot is taken later by a transaction action.
 */
export async function openOverlay(disk: RunningDisk, source: QemuBlockSource): Promise<string> {
  const names = await unusedNodeNames(disk.qmp, disk.key);
  await disk.qmp.execute('blockdev-add', { ...disk.describe(source, names), backing: null });
  return names.format;
}

/** Closes a disk's images and filters that were never used or are no longer in use. */
export async function closeUnused(qmp: QmpClient, key: string): Promise<void> {
  const graph = await driveGraph(qmp, key);
  const used = new Set(graph ? subtreeNodeNames(graph) : []);
  const stray = (await driveNodeNames(qmp, key)).filter((name) => !used.has(name));
  // Remove parents before their children: filters first, then format nodes, then file nodes.
  const [filters, others] = [true, false].map((wanted) =>
    stray.filter((name) => name.startsWith('drive-') === wanted),
  );
  await removeNodes(qmp, [...(filters ?? []), ...(others ?? []).sort().reverse()]);
  if (graph) await removeThrottleGroups(qmp, key, graph.name);
}

/** Returns the merge job after ending any stale job that still holds its fixed ID. */
async function freeMergeJob({ qmp, key }: RunningDisk): Promise<Mirror> {
  const merge = mergeJob(key);
  await endJob(qmp, merge.job);
  return merge;
}

async function commit(
  disk: RunningDisk,
  depth: number,
  backing: string,
  to: QemuBlockSource,
  replace: () => Promise<void>,
): Promise<void> {
  const { qmp, key, signal } = disk;
  const upper = await layerAt(qmp, key, depth);
  const lower = await layerAt(qmp, key, depth + 1);
  const merge = await freeMergeJob(disk);
  await qmp.execute('block-commit', {
    'job-id': merge.job,
    device: await rootNode(qmp, key),
    'top-node': upper.name,
    'base-node': lower.name,
    // The active layer (depth 0) has no overlay above it, so there is no backing file reference to update.
    'backing-file': depth === 0 ? undefined : backing,
    'auto-finalize': false,
    'auto-dismiss': false,
  });
  if (depth === 0) {
    await waitForBlockJobs(qmp, [merge], ['ready'], { signal });
    await qmp.execute('job-complete', { id: merge.job });
  }
  // While the job is pending, both layers have the same content and guest writes are blocked.
  await waitForBlockJobs(qmp, [merge], ['pending'], { signal });
  // A commit of the active layer has already flushed, and would block another flush until it is finalized.
  if (depth > 0) await flushNode(qmp, lower.name);
  await replace();
  await finalize(qmp, merge);
  await removeNodes(qmp, layerNodeNames(upper));
  await reopenLayer(disk, depth, to);
}

async function stream(disk: RunningDisk, depth: number, backing: string | undefined): Promise<void> {
  const { qmp, key, signal } = disk;
  const upper = await layerAt(qmp, key, depth);
  const removedLayer = await layerAt(qmp, key, depth + 1);
  await assertStreamable(qmp, upper.name, key);
  const merge = await freeMergeJob(disk);
  await qmp.execute('block-stream', {
    'job-id': merge.job,
    device: upper.name,
    ...(removedLayer.backing ? { 'base-node': removedLayer.backing.name, 'backing-file': backing } : {}),
    'auto-finalize': false,
    'auto-dismiss': false,
  });
  await waitForBlockJobs(qmp, [merge], ['pending'], { signal });
  // Finalizing removes the layer from the image header, so the copied data must be durable first.
  await flushNode(qmp, upper.name);
  await finalize(qmp, merge);
  await removeNodes(qmp, layerNodeNames(removedLayer));
}

/**
 * First QEMU version that does not abort when streaming into an image with subclusters, which linked clones
 * use.
 */
const minSubclusterStreamVersion = [8, 2] as const;

async function assertStreamable(qmp: QmpClient, node: string, key: string): Promise<void> {
  const { major, minor } = qmp.greeting.version.qemu;
  const [safeMajor, safeMinor] = minSubclusterStreamVersion;
  if (major > safeMajor || (major === safeMajor && minor >= safeMinor)) return;
  const nodes = await qmp.execute<NodeWithFormat[]>('query-named-block-nodes', { flat: true });
  const found = nodes.find((candidate) => candidate['node-name'] === node);
  if (!found?.image?.['format-specific']?.data?.['extended-l2']) return;
  throw new RyokanError(
    'unsupported',
    msg`[qemu.mergeRunning] '${key}' is a linked clone, whose snapshots QEMU ${major}.${minor} cannot merge while the VM is running (QEMU ${minSubclusterStreamVersion.join('.')} can). Shut down the VM first`,
  );
}

interface NodeWithFormat {
  readonly 'node-name': string;
  readonly image?: { readonly 'format-specific'?: { readonly data?: { readonly 'extended-l2'?: boolean } } };
}

/** Returns the node names of a layer, excluding its backing chain. */
const layerNodeNames = ({ name, file }: BlockNode): string[] =>
  subtreeNodeNames({ name, ...(file ? { file } : {}) });

/**
 * Completes or cancels a merge whose task was interrupted, then updates QEMU's file names to match the
 * storage. If `replaced` is true, the storage has already renamed the lower layer, so the merge is completed.
 * Otherwise the merge is canceled.
 */
export async function settleMerge(
  disk: RunningDisk,
  replaced: boolean,
  chain: readonly QemuBlockSource[],
): Promise<void> {
  const { qmp, key } = disk;
  const merge = mergeJob(key);
  const jobs = await qmp.execute<{ id: string; status: string }[]>('query-jobs');
  const job = jobs.find((candidate) => candidate.id === merge.job);
  if (job?.status === 'pending' && replaced) await finalize(qmp, merge);
  else if (job) await abortMirror(qmp, merge);
  await closeUnused(qmp, key);
  for (const [depth, source] of chain.entries()) await reopenLayer(disk, depth, source);
}
