/** The guided setup of Ceph for the whole cluster: its state, its plan and its resumable task. */
import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import {
  type CephSetupChoices,
  type cephSetupStart,
  type cephSetupState,
  cephSetupSteps,
  defaultCephPool,
} from '@ryokan/api/methods/ceph/setup.ts';
import { taskList } from '@ryokan/api/methods/node/tasks.ts';
import { joinTexts, msg, withTexts } from '@ryokan/api/text.ts';
import { withClusterLock } from '../../cluster/cluster-lock.ts';
import { listDefinitions } from '../../storage/core/config/definitions.ts';
import type { TaskContext } from '../../tasks/task.ts';
import type { CephServices } from '../ceph-services.ts';
import { cephNetworks, hasMonitors, isCephManaged, readCephConf } from '../config/documents.ts';
import { assertOwnsCephFolders } from '../config/local-files.ts';
import { clusterNodes, type NodeClient } from './node-client.ts';
import { chosenNetworks, normalizeNetwork, planSetup, problemsOf, type SetupPlan } from './plan.ts';
import {
  assertSetupNotRunning,
  isRunning,
  readSetupRecord,
  type SetupRecord,
  writeSetupRecord,
} from './record.ts';
import { isPoolNameFree, type SetupClients, steps } from './steps.ts';
import { candidateNetworks, probePaths, type Survey, surveyNodes } from './survey.ts';

type StartParams = ParamsOf<typeof cephSetupStart>;

function isConfigured({ store }: CephServices): boolean {
  const conf = readCephConf(store);
  return conf !== undefined && isCephManaged(store) && hasMonitors(conf);
}

const survey = (services: CephServices, client: NodeClient): Promise<Survey> =>
  surveyNodes(client, clusterNodes(services));

/** The nodes are surveyed only if there is something to choose. */
export async function readSetupState(
  services: CephServices,
  client: NodeClient,
): Promise<ResultOf<typeof cephSetupState>> {
  const record = readSetupRecord(services.store);
  const configured = isConfigured(services);
  const running = record !== undefined && (await isRunning(client, record));
  const found =
    running || (configured && !record) ? { nodes: [], failures: [] } : await survey(services, client);
  const interrupted = withTexts({ error: msg`[ceph.setupInterrupted] The setup was interrupted` });
  const outcome = running
    ? { state: 'running' as const }
    : { state: 'failed' as const, ...(record?.failure ?? interrupted) };
  return {
    configured: configured ? 1 : 0,
    networks: candidateNetworks(found),
    nodes: [
      ...found.nodes.map(({ node, inventory }) => ({ node, inventory })),
      ...found.failures.map(({ node, error }) => ({ node, ...withTexts({ error }) })),
    ],
    ...(record ? { run: { step: record.step, upid: record.upid, choices: record.choices, ...outcome } } : {}),
  };
}

/** Once monitors exist, only an unfinished run may continue, and only in their network. */
function assertMayChoose(services: CephServices, choices: CephSetupChoices): void {
  const conf = readCephConf(services.store);
  if (!conf || !isConfigured(services)) return;
  if (!readSetupRecord(services.store))
    throw new RyokanError(
      'state',
      msg`[ceph.setupDone] Ceph is already set up. Add monitors, OSDs and pools on the Ceph page or with 'pveceph'`,
    );
  for (const [option, kind] of [
    ['network', 'public'],
    ['cluster-network', 'cluster'],
  ] as const) {
    const [wanted, current] = [choices[option], cephNetworks(conf, kind).map(normalizeNetwork)];
    if (wanted !== undefined && !current.includes(normalizeNetwork(wanted)))
      throw new ParameterError({
        [option]: msg`[ceph.setupNetworkFixed] Ceph already runs in ${current.join(', ')}. To change that, remove Ceph with 'pveceph purge'`,
      });
  }
}

/** Returns the name of the pool and storage that an unfinished run may have created. */
const ownPoolOf = (record: SetupRecord | undefined): string | undefined =>
  record?.ownsPool ? record.choices.name : undefined;

/** Returns the plan, and the choices with their defaults filled in. */
export async function makePlan(
  services: CephServices,
  client: NodeClient,
  given: CephSetupChoices,
): Promise<{ plan: SetupPlan; choices: CephSetupChoices }> {
  assertMayChoose(services, given);
  const record = readSetupRecord(services.store);
  const conf = isConfigured(services) ? readCephConf(services.store) : undefined;
  // The networks cannot change once a monitor exists.
  const { disks: _disks, name: _name, encrypted: _encrypted, ...fixed } = (conf && record?.choices) ?? {};
  const choices = { ...fixed, ...given };
  const found = await survey(services, client);
  const networks = chosenNetworks(choices, found);
  const plan = planSetup({
    choices,
    survey: found,
    probes: await probePaths(client, found, networks),
    storages: listDefinitions(services).definitions.flatMap(({ storage }) =>
      storage === ownPoolOf(record) ? [] : storage,
    ),
    wasEncrypted: record?.choices.encrypted,
    monitors: (conf?.sections() ?? []).flatMap((section) => /^mon\.(.+)/.exec(section)?.[1] ?? []),
  });
  const [network, clusterNetwork] = networks;
  return {
    plan,
    choices: {
      ...(network === undefined ? {} : { network }),
      ...(clusterNetwork === undefined ? {} : { 'cluster-network': clusterNetwork }),
      disks: plan.nodes
        .flatMap(({ node, disks }) => disks.map(({ devpath }) => `${node}:${devpath}`))
        .join(','),
      name: choices.name ?? defaultCephPool,
      encrypted: choices.encrypted === true,
    },
  };
}

function requestedChoices(services: CephServices, { resume, ...choices }: StartParams): CephSetupChoices {
  if (!resume) {
    if (choices.disks !== undefined) return choices;
    throw new ParameterError({
      disks: msg`[ceph.setupNeedsDisks] name the disks, as in 'pve1:/dev/sdb,pve2:/dev/sdb', or use 'all'`,
    });
  }
  const record = readSetupRecord(services.store);
  if (!record)
    throw new RyokanError('state', msg`[ceph.setupNothingToResume] there is no unfinished setup of Ceph`);
  assertOnlyResumes(choices, record.choices);
  return record.choices;
}

/** A resumed run uses the recorded choices. The defaults of `name` and `encrypted` do not count as other ones. */
export function assertOnlyResumes(given: CephSetupChoices, recorded: CephSetupChoices): void {
  const { disks, network, name = defaultCephPool, encrypted } = given;
  const hasOtherName = name !== defaultCephPool && name !== recorded.name;
  if (!disks && !network && !given['cluster-network'] && !hasOtherName && (!encrypted || recorded.encrypted))
    return;
  throw new ParameterError({
    resume: msg`[ceph.setupResumeAlone] to continue with other choices, repeat the setup without this option`,
  });
}

export async function checkSetup(
  services: CephServices,
  client: NodeClient,
  params: StartParams,
): Promise<void> {
  assertOwnsCephFolders(services);
  assertMayChoose(services, requestedChoices(services, params));
  await assertSetupNotRunning(services.store, client);
}

/** After a reboot, a name such as /dev/sdb can refer to an empty disk that the user has not chosen. */
export function assertSameDisks({ nodes }: Pick<SetupPlan, 'nodes'>, recorded: SetupRecord['disks']): void {
  for (const { node, devpath, serial, size } of recorded) {
    const disk = nodes.find((other) => other.node === node)?.disks.find((other) => other.devpath === devpath);
    if (disk && !disk.osd && (disk.serial !== serial || disk.size !== size))
      throw new RyokanError(
        'conflict',
        msg`[ceph.setupDiskChanged] ${devpath} on node '${node}' is no longer the disk that was chosen. Repeat the setup and choose the disks again`,
      );
  }
}

/** The tasks that an interrupted run has started on the nodes continue, and their disks look neither empty nor ready. */
async function waitForEarlierTasks(services: CephServices, client: NodeClient): Promise<void> {
  const waits = clusterNodes(services).map(async (node) => {
    for (const { type, upid } of await client.getOnce(node, taskList, { node, source: 'active' }))
      if (/^ceph(?:install|create)/.test(type)) await client.waitForTask(upid).catch(() => {});
  });
  // The plan reports a node that does not respond, and the steps repeat what has failed.
  await Promise.allSettled(waits);
}

export function runSetup(
  services: CephServices,
  clients: SetupClients,
  params: StartParams,
  task: TaskContext,
): Promise<void> {
  const { store, settings } = services;
  // The lock of a dead node expires after a minute.
  const lock = { node: settings.node, signal: task.signal, timeout: 90_000 };
  const work = async (assertHeld: () => void) => {
    if (readSetupRecord(store)) await waitForEarlierTasks(services, clients.asRoot);
    const { plan, choices } = await makePlan(services, clients.asUser, requestedChoices(services, params));
    const blockers = problemsOf(plan, 'blocker');
    if (blockers.length > 0) throw new RyokanError('state', joinTexts(blockers, '; '));
    if (params.resume) assertSameDisks(plan, readSetupRecord(store)?.disks ?? []);
    // The user has seen the advice in the plan, and a setup that follows it has not gone wrong.
    for (const text of problemsOf(plan, 'warning')) task.log(msg`[ceph.setupAdvice] Note: ${text}`);
    const disks = plan.nodes.flatMap(({ node, disks }) =>
      disks.map(({ devpath, size, serial }) => ({ node, devpath, size, serial })),
    );
    const ownsPool = ownPoolOf(readSetupRecord(store)) === choices.name;
    const context = { ...clients, services, task, choices, nodes: plan.nodes, ownsPool };
    for (const [index, step] of cephSetupSteps.entries()) {
      // If the step fails because the name is taken, a resumed run must not adopt that pool.
      const createsPool = step === 'pool' && (await isPoolNameFree(context));
      assertHeld();
      const record = {
        upid: task.upid,
        step,
        choices,
        disks,
        ownsPool: ownsPool || createsPool || step === 'verify',
      };
      await writeSetupRecord(store, record, task.user);
      task.progress(index / cephSetupSteps.length);
      await steps[step](context).catch(async (cause: unknown) => {
        const error = textOf(cause);
        // Without this record, the run shows as interrupted.
        await writeSetupRecord(store, { ...record, failure: withTexts({ error }) }, task.user).catch(
          () => {},
        );
        task.log(msg`[ceph.setupResumeHint] Fix the cause and continue with 'pveceph setup --resume'`);
        throw cause;
      });
    }
    await writeSetupRecord(store, undefined, task.user);
    task.log(msg`[ceph.setupFinished] Ceph is ready. Guests can use the storage '${choices.name ?? ''}'`);
  };
  return withClusterLock(store, 'ceph-setup', work, lock);
}
