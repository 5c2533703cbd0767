/**
 * Leads from the address of an array to a shared LVM storage. Nothing is written to the LUN until every node has
 * confirmed that it sees the LUN and does not use it.
 */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { type SanLun, sanLuns, sanReport, type sanSetup } from '@ryokan/api/methods/storage/san.ts';
import { scanLvm } from '@ryokan/api/methods/storage/storage-scan.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { joinTexts, msg } from '@ryokan/api/text.ts';
import type { Services } from '../../node/services.ts';
import {
  assertSupportedOptions,
  createDefinition,
  removeDefinition,
} from '../../storage/core/config/definitions.ts';
import { requireStorageType, storageTypes } from '../../storage/core/registry.ts';
import { assertOffersNoImages } from '../../storage/hardware/disks/group-on-lun.ts';
import { assertOwnsSan } from '../../storage/hardware/san/apply.ts';
import { nodeNamesOf, type SanStatus } from '../../storage/hardware/san/cluster-status.ts';
import { allStorages, targetOf } from '../../storage/hardware/san/configured.ts';
import { duplicateInitiators } from '../../storage/hardware/san/initiator.ts';
import {
  createEntry,
  readEntries,
  removeEntry,
  updateEntry,
} from '../../storage/hardware/san/multipath-config.ts';
import { readSanDevices } from '../../storage/hardware/san/topology.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { textArg, type UndoTable } from '../../tasks/undo.ts';
import { absentError, assertLunAvailable, checkKeptGroup, initializeLun, keepsGroup } from './initialize.ts';
import { listLuns } from './luns.ts';
import { discoverTargets, isBehind, propertiesOf, type Target, withConnection } from './probe.ts';
import { onNode, type SanClient, surveyNodes } from './rescan.ts';

type Request = ParamsOf<typeof sanSetup>;

const undoNames = { base: 'san.base', entry: 'san.entry' };
/** Path checks of five seconds each. A controller failover fits into this minute, and afterwards the VMs pause. */
const noPathRetry = '12';

const definitionContext = ({ store, paths, settings }: Services, author: string) => ({
  store,
  paths,
  node: settings.node,
  author,
});

/** After an interruption the settings stay, because a later setup may have taken them over. */
export function sanUndos(table: UndoTable, services: Services): void {
  const author = services.settings.node;
  table.on(undoNames.base, async (args, { interrupted }) => {
    const [storage, all] = [textArg(args, 'storage'), allStorages(services)];
    if (interrupted || all.some(({ properties }) => properties.base?.startsWith(`${storage}:`))) return;
    if (all.some((config) => config.storage === storage))
      await removeDefinition(definitionContext(services, author), storage);
  });
  table.on(undoNames.entry, async (args, { interrupted }) => {
    const wwid = textArg(args, 'wwid');
    if (!interrupted && hasEntry(services, wwid)) await removeEntry(services.store, wwid, { author });
  });
}

const hasEntry = ({ store }: Services, wwid: string) =>
  readEntries(store).some((entry) => entry.wwid === wwid);

const nodesOf = (services: Services, { nodes }: Request) =>
  nodes === undefined ? nodeNamesOf(services) : splitList(nodes);

/** Throws for everything that would otherwise fail only after the LUN was erased. */
export function checkSetup(services: Services, request: Request): void {
  const { storage, content, node, vgname = storage } = request;
  assertOwnsSan(services);
  assertSupportedOptions('lvm', requireStorageType(storageTypes, 'lvm'), { content });
  for (const other of allStorages(services)) {
    if (other.storage === storage)
      throw new RyokanError('exists', msg`[storage.exists] storage ID '${storage}' already defined`);
    if (other.properties.vgname === vgname) throw groupExistsError(vgname);
  }
  const nodes = nodesOf(services, request);
  if (!nodes.includes(node) || !nodes.every((name) => nodeNamesOf(services).includes(name)))
    throw new ParameterError({
      nodes: msg`[san.nodeList] list only nodes of the cluster, including '${node}'`,
    });
}

const groupExistsError = (name: string) =>
  new RyokanError('exists', msg`[disk.groupExists] the volume group '${name}' already exists`);

const chooseError = (parameter: string, choices: readonly string[]) =>
  new RyokanError('parameter', msg`[san.choose] set '${parameter}' to one of these: ${choices.join(', ')}`);

export async function setUpSan(services: Services, request: Request, client: SanClient, task: TaskContext) {
  checkSetup(services, request);
  const { storage, erase, vgname: group = storage } = request;
  const nodes = nodesOf(services, request);
  task.progress(0, msg`[san.connecting] connecting to the array`);
  const targets = await discoverTargets(request);
  if (targets.length > 1)
    throw chooseError(
      'target',
      targets.map((one) => one.target),
    );
  const [target] = targets;
  await assertDistinctInitiators(client, nodes, target);
  await withConnection(services, target, async () => {
    const visible = await listLuns(services, isBehind(target));
    const lun = chooseLun(visible, request.wwid);
    const { wwid } = lun;
    const volume = target && volumeNameOf(lun, target);
    const isNewGroup = !keepsGroup(lun, request);
    // An existing group may span several LUNs, each of which needs redundant paths on every node.
    const members = isNewGroup ? [lun] : visible.filter((other) => keepsGroup(other, request));
    for (const member of members) {
      assertLunAvailable(member, request);
      if (target) assertUnambiguous(member, target);
      await assertUnusedElsewhere(client, nodes, member.wwid, request);
    }
    if (!isNewGroup) await checkKeptGroup(group, members.length, task);
    const added: SanLun[] = [];
    for (const member of members) if (await addEntry(services, member, request, task)) added.push(member);
    const base = target && `${await ensureBaseStorage(services, target, request, task)}:${volume}`;

    task.progress(0.3, msg`[san.checkingNodes] checking the LUN on every node`);
    for (const member of members) {
      const paths = await checkNodes(client, nodes, member, request, task);
      if (added.includes(member) && paths > 1)
        await updateEntry(services.store, { wwid: member.wwid, 'paths-expected': paths }, [], {
          author: task.user,
        });
    }
    task.progress(0.6);
    if (isNewGroup) await initializeLun(services, { wwid, group, erase }, task);
    task.keep();
    // Only the new volume group proves that the nodes see the same disk.
    task.progress(0.8, msg`[san.checkingNodes] checking the LUN on every node`);
    const others = nodes.filter((node) => isNewGroup && node !== request.node);
    for (const { node, luns } of await surveyNodes(client, others, task))
      if (!luns.some((seen) => seen.wwid === wwid && seen.vgname === group))
        throw new RyokanError(
          'state',
          msg`[san.groupNotSeen] node '${node}' does not see the new volume group '${group}'. Check its LVM filter, then repeat the setup with that name as 'vgname'`,
        );
    const { content, 'snapshot-as-volume-chain': chain } = request;
    const values = {
      vgname: group,
      base,
      shared: true,
      nodes: request.nodes,
      content,
      'snapshot-as-volume-chain': chain,
    };
    await createDefinition(definitionContext(services, task.user), 'lvm', storage, values);
    task.log(msg`[disk.storageAdded] added storage '${storage}'`);
  });
}

/** Also fails, before anything is changed, for a node that is offline or runs a release without SAN management. */
async function assertDistinctInitiators(
  client: SanClient,
  names: readonly string[],
  target: Target | undefined,
) {
  const nodes: SanStatus['nodes'] = {};
  for (const node of names)
    nodes[node] = { state: 'ok', ...(await onNode(node, () => client.getOnce(node, sanReport, { node }))) };
  const [duplicate] = duplicateInitiators(nodes, target ? [target.transport] : []);
  if (duplicate) throw new RyokanError('state', joinTexts([duplicate.text, duplicate.remedy], ' '));
}

/** Runs before the multipath entry exists, which would take the LUN from a node that uses one of its paths. */
export async function assertUnusedElsewhere(
  client: SanClient,
  nodes: readonly string[],
  wwid: string,
  request: Request,
): Promise<void> {
  for (const node of nodes.filter((name) => name !== request.node))
    await onNode(node, async () => {
      const lun = (await client.getOnce(node, sanLuns, { node })).find((seen) => seen.wwid === wwid);
      // The node has not rescanned yet, so the LUN's content and paths may be outdated.
      const users = [lun?.['used-by-storage'], lun?.['used-by-guest'], lun?.['used-by-process']];
      if (lun && users.some((user) => user !== undefined)) assertLunAvailable(lun, request);
    });
}

function chooseLun(luns: readonly SanLun[], wwid: string | undefined): SanLun {
  const [lun, ...others] = luns.filter((one) => (wwid ?? one.wwid) === one.wwid);
  if (lun && others.length === 0) return lun;
  if (luns.length > 0)
    throw chooseError(
      'wwid',
      luns.map((one) => one.wwid),
    );
  throw new RyokanError(
    'not-found',
    msg`[san.noLuns] the array shows this node no LUN. Map one to all nodes`,
  );
}

function assertUnambiguous({ wwid }: SanLun, { target }: Target): void {
  const lun = readSanDevices().find((other) => other.wwid === wwid);
  // Some software targets give the same WWID to different disks, and a multipath device would mix their data.
  if (lun?.multipath === 'none' && lun.paths.some((path) => path.target !== target))
    throw new RyokanError(
      'state',
      msg`[san.ambiguousWwid] another target also has a LUN with the WWID ${wwid}. If it is the same disk, add the WWID to the multipath settings first. Otherwise, change its ID on the array`,
    );
}

function volumeNameOf({ wwid }: SanLun, { transport, target }: Target): string {
  if (transport === 'nvmeof') return `nvme-${wwid}`;
  const lun = readSanDevices().find((other) => other.wwid === wwid);
  const path = lun?.paths.find((other) => other.target === target);
  if (!path) throw absentError(wwid);
  return `${path.unit}.dm-uuid-mpath-${wwid}`;
}

/** Adds only this LUN, because the others of the target may belong to other hosts. Returns true if it was added. */
async function addEntry(
  services: Services,
  { wwid, multipath }: SanLun,
  { nodes }: Request,
  task: TaskContext,
) {
  if (multipath === 'native' || hasEntry(services, wwid)) return false;
  // An existing multipath device keeps the behavior that the administrator has configured.
  const retry = multipath === 'unmanaged' ? undefined : noPathRetry;
  await createEntry(services.store, { wwid, nodes, 'no-path-retry': retry }, { author: task.user });
  task.undo(undoNames.entry, { wwid });
  return true;
}

async function ensureBaseStorage(services: Services, target: Target, request: Request, task: TaskContext) {
  const existing = allStorages(services).filter((config) => targetOf(config) === target.target);
  for (const config of existing) assertOffersNoImages(config);
  if (existing[0]) return existing[0].storage;
  const storage = `${request.storage}-base`;
  const values = { ...propertiesOf(target), content: 'none', nodes: request.nodes };
  await createDefinition(definitionContext(services, task.user), target.transport, storage, values);
  task.undo(undoNames.base, { storage });
  task.log(msg`[disk.storageAdded] added storage '${storage}'`);
  return storage;
}

/** Throws unless every node can use the LUN. Returns the highest number of paths that a node has. */
export async function checkNodes(
  client: SanClient,
  nodes: readonly string[],
  { wwid, size }: SanLun,
  request: Request,
  task: TaskContext,
): Promise<number> {
  const { storage, vgname: group = storage } = request;
  const check = async (node: string, lun: SanLun | undefined) => {
    if (!lun || lun.size !== size) throw absentError(wwid);
    assertLunAvailable(lun, request);
    if (['none', 'pending'].includes(lun.multipath))
      throw new RyokanError(
        'state',
        msg`[san.noFailover] LUN ${wwid} has no multipath device, so it cannot switch to another path`,
      );
    const groups = (await client.getOnce(node, scanLvm, { node })).filter(({ vg }) => vg === group);
    if (groups.length > (lun.vgname === group ? 1 : 0)) throw groupExistsError(group);
    const paths = lun['paths-active'] ?? 0;
    task.log(msg`[san.nodePaths] node '${node}' sees the LUN; working paths: ${paths}`);
    return paths;
  };
  let most = 0;
  for (const { node, luns } of await surveyNodes(client, nodes, task))
    most = Math.max(
      most,
      await onNode(node, () =>
        check(
          node,
          luns.find((lun) => lun.wwid === wwid),
        ),
      ),
    );
  return most;
}
