/** Decides which checks a self-test runs, in an order that lets consecutive checks share a VM. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { selftestPresets, type selftestStart } from '@ryokan/api/methods/cluster/selftest.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { Services } from '../../node/services.ts';
import { catalogSteps } from './catalog-check.ts';
import {
  backupCheck,
  bootCheck,
  type Check,
  containerBackupCheck,
  containerCheck,
  containerSnapshotCheck,
  iommuCheck,
  kvmCheck,
  latencyCheck,
  migrationCheck,
  snapshotCheck,
  writeCheck,
} from './checks.ts';
import { SelftestClient } from './client.ts';
import { type Preset, wizardCpu } from './presets.ts';
import { type CheckResult, failed, type Report, type Subject, skipped } from './report.ts';
import { configuredCpus, type NodeFacts, type StorageFacts, surveyNode } from './survey.ts';

export type Selection = ParamsOf<typeof selftestStart>;

export interface Step extends Subject {
  readonly run: Check;
}

const selects = (list: string | undefined, item: string): boolean => !list || splitList(list).includes(item);

/** `action` is the check, or the reason why it cannot run. */
const step = (node: string, check: Step['check'], title: AnyText, action: Check | CheckResult): Step =>
  typeof action === 'function'
    ? { node, check, title, run: action }
    : { node, check, title, obstacle: action, run: async () => action };

export async function assertValidSelection(
  services: Services,
  { nodes = '', storages = '' }: Selection,
): Promise<void> {
  for (const id of splitList(storages)) services.storage.config(id);
  const members = await new SelftestClient(services).nodes();
  const unknown = splitList(nodes).find((name) => !members.some(({ node }) => node === name));
  if (unknown !== undefined)
    throw new RyokanError('not-found', msg`[node.missing] node '${unknown}' does not exist`);
}

export async function planSelftest(
  services: Services,
  selection: Selection,
  signal: AbortSignal,
): Promise<{ steps: Step[]; nodes: Report['nodes'] }> {
  await assertValidSelection(services, selection);
  const api = new SelftestClient(services, signal);
  const names = (await api.nodes()).map(({ node }) => node).filter((node) => selects(selection.nodes, node));
  const omitted: Step[] = [];
  const surveys = names.sort().map(async (node) => {
    const omit = (reason: CheckResult) =>
      void omitted.push(step(node, 'node', msg`[selftest.nodeTitle] Query the node`, reason));
    return surveyNode(services, api, node, splitList(selection.storages ?? '')).catch((error: unknown) =>
      omit(failed(textOf(error))),
    );
  });
  const nodes = (await Promise.all(surveys)).filter((facts) => facts !== undefined);
  // Only on request, because no other check needs the internet.
  const catalog = splitList(selection.checks ?? '').includes('catalog') ? catalogSteps(services, signal) : [];
  return {
    steps: [...omitted, ...stepsFor(nodes, configuredCpus(services.store), selection), ...catalog],
    nodes: nodes.map(({ summary }) => summary),
  };
}

export function stepsFor(
  nodes: readonly NodeFacts[],
  cpus: readonly (string | undefined)[],
  selection: Selection,
): Step[] {
  const presets = selftestPresets.filter((preset) => selects(selection.presets, preset));
  const steps = [...nodes.flatMap((facts) => nodeSteps(facts, presets, cpus)), ...migrationSteps(nodes)];
  return steps.filter(({ check }) => selects(selection.checks, check));
}

/** Returns the storages for a content type, usable ones first. Without any, a placeholder makes the checks show as skipped. */
function storagesFor({ storages }: NodeFacts, content: string): [StorageFacts, ...StorageFacts[]] {
  const rank = (storage: StorageFacts) =>
    (content === 'backup' ? storage.backupObstacle : storage.obstacle) ? 1 : 0;
  const [first, ...others] = storages
    .filter((storage) => storage.content.includes(content))
    .sort((a, b) => rank(a) - rank(b));
  const obstacle = skipped(msg`[selftest.noStorage] no selected storage has the content type '${content}'`);
  return [first ?? { id: '-', content: [], isShared: false, obstacle, backupObstacle: obstacle }, ...others];
}

function nodeSteps(
  facts: NodeFacts,
  presets: readonly Preset[],
  cpus: readonly (string | undefined)[],
): Step[] {
  const { node } = facts.vm;
  const [home] = storagesFor(facts, 'images');
  const vm = { ...facts.vm, storage: home.id };
  const obstacle = facts.guestObstacle ?? home.obstacle;
  const presetStep = (preset: Preset) =>
    step(
      node,
      'preset',
      msg`[selftest.presetTitle] Boot the wizard's preset '${preset}' under KVM`,
      obstacle ?? bootCheck({ ...vm, preset }),
    );
  const cpuStep = (cpu: string | undefined) => {
    const title =
      cpu === undefined
        ? msg`[selftest.defaultCpuTitle] Boot the default CPU type under KVM`
        : msg`[selftest.cpuTitle] Boot the CPU type '${cpu}' under KVM`;
    return step(node, 'cpu', title, obstacle ?? bootCheck({ ...vm, cpu }));
  };
  return [
    step(node, 'latency', msg`[selftest.latencyTitle] Latency of the system disk`, latencyCheck(node)),
    step(node, 'iommu', msg`[selftest.iommuTitle] IOMMU groups`, iommuCheck(node)),
    step(
      node,
      'kvm',
      msg`[selftest.kvmTitle] Run a VM under KVM`,
      facts.kvmObstacle ?? obstacle ?? kvmCheck(vm),
    ),
    ...presets.filter((preset) => preset === vm.preset).map(presetStep),
    cpuStep(wizardCpu),
    ...storageSteps(facts),
    ...presets.filter((preset) => preset !== vm.preset).map(presetStep),
    ...cpus.filter((cpu) => cpu !== wizardCpu).map(cpuStep),
    ...storagesFor(facts, 'rootdir').map(({ id, obstacle: unusable }) =>
      step(
        node,
        'container',
        msg`[selftest.containerTitle] Run a container on '${id}'`,
        facts.guestObstacle ?? unusable ?? containerCheck(node, id),
      ),
    ),
  ];
}

/** Every storage takes part in at least one backup and restore. A container replaces the VM where no VM can be stored. */
function storageSteps(facts: NodeFacts): Step[] {
  const { node } = facts.vm;
  const targets = storagesFor(facts, 'backup');
  const forContainers = facts.storages.filter(
    ({ content }) => content.includes('rootdir') && !content.includes('images'),
  );
  return [...storagesFor(facts, 'images'), ...forContainers].flatMap((storage, index) => {
    const usesVm = !forContainers.includes(storage);
    const { id } = storage;
    const vm = { ...facts.vm, storage: id };
    const obstacle = facts.guestObstacle ?? storage.obstacle;
    return [
      step(
        node,
        'write',
        msg`[selftest.writeTitle] Write, flush and read on '${id}'`,
        obstacle ?? (usesVm ? writeCheck(vm) : containerCheck(node, id)),
      ),
      step(
        node,
        'snapshot',
        msg`[selftest.snapshotTitle] Take a snapshot and roll back on '${id}'`,
        obstacle ?? (usesVm ? snapshotCheck(vm) : containerSnapshotCheck(node, id)),
      ),
      ...(index === 0 ? targets : [targets[0]]).map((target) =>
        step(
          node,
          'backup',
          msg`[selftest.backupTitle] Back up from '${id}' to '${target.id}' and restore`,
          obstacle ??
            target.backupObstacle ??
            (usesVm ? backupCheck(vm, target.id) : containerBackupCheck(node, id, target.id)),
        ),
      ),
    ];
  });
}

/** A VM migrates from each node to the next and back to the first: once with a local disk, and once with a shared one. */
function migrationSteps(nodes: readonly NodeFacts[]): Step[] {
  const common = {
    cores: Math.min(...nodes.map(({ vm }) => vm.cores)),
    hasIoThread: nodes.every(({ vm }) => vm.hasIoThread),
    ...(new Set(nodes.map(({ vm }) => vm.bridge)).size > 1 ? { bridge: undefined } : {}),
  };
  const rounds: [Step[], Step[]] = [[], []];
  for (const [index, source] of nodes.entries()) {
    const target = nodes[(index + 1) % nodes.length] ?? source;
    const { node } = source.vm;
    const routes = target === source ? [] : storageRoutes(source, target);
    if (routes.length === 0) {
      const reason = msg`[selftest.noTarget] this needs a second node, and a usable storage for disks on both`;
      rounds[0].push(step(node, 'migration', msg`[selftest.migrationTitle] Live migration`, skipped(reason)));
    }
    for (const [from, to] of routes) {
      const title = msg`[selftest.migrateToTitle] Migrate a writing VM on '${from.id}' to node '${target.vm.node}'`;
      const check = migrationCheck(
        { ...source.vm, ...common, storage: from.id },
        { ...target.vm, ...common, storage: to.id },
      );
      rounds[from.isShared ? 1 : 0].push(
        step(node, 'migration', title, source.guestObstacle ?? target.guestObstacle ?? check),
      );
    }
  }
  return rounds.flat();
}

function storageRoutes(source: NodeFacts, target: NodeFacts): [StorageFacts, StorageFacts][] {
  const usable = (facts: NodeFacts) => storagesFor(facts, 'images').filter(({ obstacle }) => !obstacle);
  const [from, to] = [source, target].map((facts) => usable(facts).find(({ isShared }) => !isShared));
  const shared = usable(source).find(
    ({ id, isShared }) => isShared && usable(target).some((other) => other.id === id),
  );
  const routes: [StorageFacts, StorageFacts][] = [];
  if (from && to) routes.push([from, to]);
  if (shared) routes.push([shared, shared]);
  return routes;
}
