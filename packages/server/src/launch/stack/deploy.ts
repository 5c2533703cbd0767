/** Starts a project in a new stack, or applies a change to a running one. See README.md for the steps. */

import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { defaultStackWaitSeconds, type stackApply } from '@ryokan/api/methods/guests/stacks.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { assertStoragesNotFull, explainingFullStorage } from '../../guests/core/free-space.ts';
import { loadGuest } from '../../guests/guest.ts';
import { readStackRecord } from '../../guests/image-update-record.ts';
import { runScript, type Stack } from '../../guests/stack/commands.ts';
import { readStackState, type StackState, stackProblem } from '../../guests/stack/containers.ts';
import { stackLock } from '../../guests/stack/layout.ts';
import { detectShutdown } from '../../ha/kept-running.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { printable } from '../../util/text/printable.ts';
import type { LaunchClient } from '../types.ts';
import { untilShutdown } from '../update/until-shutdown.ts';
import { type ChangeContext, resumeChange, switchOver } from './change.ts';
import { commit, findEdits } from './commit.ts';
import { configureEngine, waitForEngine } from './engine.ts';
import { failureFile, ServiceFailure } from './failure.ts';
import { findingsOf, keptFinding, readGuestFacts, variablesFinding } from './findings.ts';
import { provideImages } from './images.ts';
import { type Project, resolveProject } from './model.ts';
import { reachablePorts, StackPorts } from './ports.ts';
import { discard, readProjectFiles, type Staged, stage } from './staging.ts';
import { containersMatchFiles, recordServices, recordStart, startProject } from './start.ts';
import { readUsedVolumes, volumeFindings } from './volumes.ts';

export type DeployRequest = Omit<ParamsOf<typeof stackApply>, 'node' | 'vmid'>;

interface Checked {
  readonly project: Project;
  readonly ports: StackPorts;
  readonly warnings: readonly Text[];
}

interface Deployment extends Checked, ChangeContext {
  readonly client: LaunchClient;
  readonly request: DeployRequest;
  readonly staged: Staged;
}

/** A first start has no previous state to return to, so the service check does the rest of the watching. */
const firstSettleSeconds = 2;

/** Such a request leaves the services alone. A clone, or a restore in another cluster, has no forwards. */
export const onlyForwards = (request: DeployRequest): boolean =>
  request.forward === true &&
  !(['compose', 'compose-env', 'compose-files', 'upload', 'pull'] as const).some(
    (name) => request[name] !== undefined,
  );

/** The checks before the start. Throws a ParameterError or a ServiceFailure if the project cannot be started. */
export async function checkProject(
  stack: Stack,
  caller: Caller,
  staged: Staged,
  state: StackState | undefined,
  forward?: boolean,
): Promise<Checked> {
  const project = await resolveProject(stack, staged);
  const record = state?.record;
  if (record && record.project !== project.name)
    throw new ParameterError({
      compose: msg`[stack.renamed] the project would be renamed to '${printable(project.name)}', and its services would get new, empty volumes. Keep its name with the line 'name: ${printable(record.project)}'`,
    });
  const ports = new StackPorts(stack, caller, project, record?.ports ?? [], forward);
  const facts = await readGuestFacts(stack, staged, project);
  const kept = staged.kept.length > 0 ? [keptFinding(staged.kept)] : [];
  const volumes = state ? volumeFindings(project, await readUsedVolumes(stack)) : [];
  const variables = staged.replacedVariables.length > 0 ? [variablesFinding(staged.replacedVariables)] : [];
  return {
    project,
    ports,
    warnings: [...kept, ...volumes, ...variables, ...findingsOf(project, facts), ...(await ports.findings())],
  };
}

/** Throws a ParameterError only before anything has been started. */
export async function deploy(
  { services, vmid }: Stack,
  client: LaunchClient,
  request: DeployRequest,
  wholeTask: TaskContext,
): Promise<void> {
  const lock = stackLock(vmid);
  if (services.locks.holder(lock))
    throw new RyokanError(
      'locked',
      msg`[stack.busy] another change of stack ${vmid} has not ended yet. Wait for its task`,
    );
  const hasShutdownBegun = detectShutdown(services.paths);
  const isUnfinished = () => readStackRecord(services.paths, vmid) !== undefined;
  const work = async (task: TaskContext) => {
    const context = { stack: { services, vmid, signal: task.signal }, task, hasShutdownBegun };
    if (request.resume) return resumeChange(context);
    if (isUnfinished())
      await resumeChange(context).catch((error: unknown) => {
        if (isUnfinished()) throw error;
        task.warn(textOf(error));
      });
    const { driver, config } = loadGuest(services, vmid);
    const volids = driver.config.disksOf(config.properties).map(({ volid }) => volid);
    // A write to a full storage can make the file system of the running services read-only.
    await assertStoragesNotFull(services, volids);
    await explainingFullStorage(services, volids, () => deployFiles(context, client, request));
  };
  try {
    await untilShutdown({ vmid, hasShutdownBegun }, wholeTask, (task) =>
      services.locks.with(lock, () => work(task), { signal: task.signal, isRunLock: true }),
    );
  } catch (cause) {
    if (!hasShutdownBegun() || !isUnfinished()) throw cause;
    throw new RyokanError(
      'state',
      msg`[stack.postponed] the change of stack ${vmid} was interrupted, because the node is shutting down. The node completes or reverts it after its next start`,
      { cause },
    );
  }
}

async function deployFiles(context: ChangeContext, client: LaunchClient, request: DeployRequest) {
  const { stack, task } = context;
  await runScript(stack, `rm -f ${failureFile}`);
  const files = await readProjectFiles(stack);
  if (request.digest !== undefined && request.digest !== files.digest)
    throw new ParameterError({
      digest: msg`[stack.changedMeanwhile] the files have changed since you read them. Load them again`,
    });
  await configureEngine(stack, task);
  const isFirst = files.compose === '';
  if (!isFirst) await waitForEngine(stack);
  const state = isFirst ? undefined : await readStackState(stack);
  const staged = await stage(stack, request, files['compose-env']);
  try {
    const checked = await checkProject(stack, client.caller, staged, state, request.forward).catch(
      async (cause: unknown) => {
        throw cause instanceof ServiceFailure ? await failedBeforeChange(context, isFirst, cause) : cause;
      },
    );
    for (const warning of checked.warnings) task.warn(warning);
    if (onlyForwards(request)) return await checked.ports.apply(task);
    const deployment = { ...checked, ...context, client, request, staged };
    if (state) await change(deployment, state.record !== undefined && stackProblem(state) === undefined);
    else await startFirst(deployment);
    await checked.ports.apply(task);
  } finally {
    await discard(stack, staged);
  }
}

/** Saves the output of a failure that has nothing to roll back, and returns the error for the task. */
async function failedBeforeChange({ stack, task }: ChangeContext, isFirst: boolean, cause: unknown) {
  if (cause instanceof ServiceFailure) await cause.saveOutput(stack);
  task.signal.throwIfAborted();
  const text = isFirst
    ? msg`[stack.notStarted] stack ${stack.vmid} did not come up: ${textOf(cause)}. The guest is kept. Correct the project, and run 'ryokan apply ${stack.vmid} FILE'`
    : msg`[stack.unchanged] stack ${stack.vmid} was not changed: ${textOf(cause)}`;
  return new RyokanError('failed', text, { cause });
}

const timeoutOf = ({ request }: Deployment): number => request.wait ?? defaultStackWaitSeconds;

async function startFirst(deployment: Deployment): Promise<void> {
  const { stack, project, staged, task } = deployment;
  try {
    task.log(msg`[stack.waitingForDocker] waiting for Docker`);
    await Promise.all([waitForEngine(stack), recordServices(stack, project)]);
    // The files are committed even if a pull fails, so that the user can correct them in the guest.
    await provideImages({ ...deployment, refresh: false, isChange: false }).finally(() =>
      commit(stack, staged),
    );
    const patience = { timeoutSeconds: timeoutOf(deployment), settleSeconds: firstSettleSeconds };
    await startProject(stack, project, patience, task);
    await recordStart(stack, project, reachablePorts(project));
  } catch (cause) {
    throw await failedBeforeChange(deployment, true, cause);
  }
}

async function change(deployment: Deployment, wasHealthy: boolean): Promise<void> {
  const { stack, request, project, staged, task } = deployment;
  const containersMatch = await containersMatchFiles(stack);
  const tags = await provideImages({ ...deployment, refresh: request.pull === true, isChange: true }).catch(
    async (cause: unknown) => {
      throw await failedBeforeChange(deployment, false, cause);
    },
  );
  const edits = await findEdits(stack, staged, containersMatch);
  // A request with neither files nor `pull` always restarts, because not every edit in the guest can be seen.
  const isExplicit = request.pull || request.compose !== undefined || request['compose-env'] !== undefined;
  const isSame = containersMatch && [tags, edits, staged.changed].every((list) => list.length === 0);
  if (isExplicit && wasHealthy && isSame) {
    task.log(msg`[stack.upToDate] the stack already has these files and images`);
    return recordStart(stack, project, reachablePorts(project));
  }
  const plan = { project, staged, tags, edits, wasHealthy, waitSeconds: timeoutOf(deployment) };
  await switchOver(deployment, { ...plan, takesSnapshot: request.snapshot !== false });
}
