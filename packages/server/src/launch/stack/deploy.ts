/** Starts a project in a new stack, or applies a change to a running one. See README.md for the steps. */

import { ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { defaultStackWaitSeconds, type stackApply } from '@ryokan/api/methods/guests/stacks.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import { guestLock } from '../../guests/core/guest-lock.ts';
import { loadGuest } from '../../guests/guest.ts';
import { runScript, type Stack, startServicesUndo } from '../../guests/stack/commands.ts';
import {
  readStackState,
  type StartRecord,
  stackProblem,
  startRecordFile,
} from '../../guests/stack/containers.ts';
import { stackUnit } from '../../guests/stack/layout.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { printable } from '../../util/text/printable.ts';
import type { LaunchClient } from '../types.ts';
import { configureEngine, waitForEngine } from './engine.ts';
import { findingsOf, readGuestFacts } from './findings.ts';
import { type MovedTag, pointTags, provideImages, removeReplacedImages } from './images.ts';
import { lastingServices, type Project, resolveProject } from './model.ts';
import { reachablePorts, StackPorts } from './ports.ts';
import { commit, discard, readProjectFiles, revertFiles, type Staged, stage } from './staging.ts';
import {
  composeUp,
  failureFile,
  ServiceFailure,
  startProject,
  stopServices,
  waitForHealth,
} from './start.ts';
import { planSnapshot, rollBackStack, snapshotStack } from './way-back.ts';

export type DeployRequest = Omit<ParamsOf<typeof stackApply>, 'node' | 'vmid'>;

interface Checked {
  readonly project: Project;
  readonly ports: StackPorts;
  readonly warnings: readonly Text[];
}

interface Deployment extends Checked {
  readonly stack: Stack;
  readonly client: LaunchClient;
  readonly request: DeployRequest;
  readonly staged: Staged;
  readonly task: TaskContext;
}

/** A first start has no previous state to lose, so it does not need to be watched for as long. */
const settleSeconds = { first: 2, change: 10 };

/** Such a request leaves the services alone. A clone, or a restore in another cluster, has no forwards. */
export const onlyForwards = (request: DeployRequest): boolean =>
  request.forward === true &&
  !(['compose', 'compose-env', 'compose-files', 'upload', 'pull'] as const).some(
    (name) => request[name] !== undefined,
  );

/** The checks before the start. Throws a ParameterError if the project cannot be started. */
export async function checkProject(
  stack: Stack,
  caller: Caller,
  staged: Staged,
  record: StartRecord | undefined,
  forward?: boolean,
): Promise<Checked> {
  const project = await resolveProject(stack, staged);
  if (record && record.project !== project.name)
    throw new ParameterError({
      compose: msg`[stack.renamed] the project would be renamed to '${printable(project.name)}', and its services would get new, empty volumes. Keep its name with the line 'name: ${printable(record.project)}'`,
    });
  const ports = new StackPorts(stack, caller, project, record?.ports ?? [], forward);
  const facts = await readGuestFacts(stack, staged, project);
  return { project, ports, warnings: [...findingsOf(project, facts), ...(await ports.findings())] };
}

/** Throws a ParameterError only before anything has been started. */
export function deploy(
  stack: Stack,
  client: LaunchClient,
  request: DeployRequest,
  task: TaskContext,
): Promise<void> {
  const { services, vmid } = stack;
  const lock = `stack-${vmid}`;
  if (services.locks.holder(lock))
    throw new RyokanError(
      'locked',
      msg`[stack.busy] another change of stack ${vmid} has not ended yet. Wait for its task`,
    );
  const work = async () => {
    await runScript(stack, `rm -f ${failureFile}`);
    const files = await readProjectFiles(stack);
    if (request.digest !== undefined && request.digest !== files.digest)
      throw new ParameterError({
        digest: msg`[stack.changedMeanwhile] the files have changed since you read them. Load them again`,
      });
    await configureEngine(stack);
    const isFirst = files.compose === '';
    if (!isFirst) await waitForEngine(stack);
    const state = isFirst ? undefined : await readStackState(stack);
    const staged = await stage(stack, request);
    try {
      const checked = await checkProject(stack, client.caller, staged, state?.record, request.forward);
      for (const warning of checked.warnings) task.warn(warning);
      if (onlyForwards(request)) return await checked.ports.apply(task);
      const deployment = { ...checked, stack, client, request, staged, task };
      if (state) await change(deployment, state.record !== undefined && stackProblem(state) === undefined);
      else await startFirst(deployment);
      await finish(deployment);
    } finally {
      await discard(stack, staged);
    }
  };
  return services.locks.with(lock, work, { signal: task.signal, isRunLock: true });
}

const timeoutOf = ({ request }: Deployment): number => request.wait ?? defaultStackWaitSeconds;

async function startFirst(deployment: Deployment): Promise<void> {
  const { stack, project, staged, task } = deployment;
  try {
    task.log(msg`[stack.waitingForDocker] waiting for Docker`);
    await waitForEngine(stack);
    // The files are committed even if a pull fails, so that the user can correct them in the guest.
    const tags = await provideImages({ ...deployment, refresh: false }).finally(() =>
      commit({ ...stack, signal: undefined }, staged, false),
    );
    await pointTags(stack, tags, 'after');
    await startProject(
      stack,
      project,
      { timeoutSeconds: timeoutOf(deployment), settleSeconds: settleSeconds.first },
      task,
    );
  } catch (cause) {
    if (cause instanceof ServiceFailure) await cause.saveOutput(stack);
    task.signal.throwIfAborted();
    throw new RyokanError(
      'failed',
      msg`[stack.notStarted] stack ${stack.vmid} did not come up: ${textOf(cause)}. The guest is kept. Correct the project, and run 'ryokan apply ${stack.vmid} FILE'`,
      { cause },
    );
  }
}

async function change(deployment: Deployment, wasHealthy: boolean): Promise<void> {
  const { stack, request, staged, task } = deployment;
  const { services, vmid } = stack;
  const tags = await provideImages({ ...deployment, refresh: request.pull === true }).catch(
    async (cause: unknown) => {
      if (cause instanceof ServiceFailure) await cause.saveOutput(stack);
      task.signal.throwIfAborted();
      throw new RyokanError(
        'failed',
        msg`[stack.unchanged] stack ${vmid} was not changed: ${textOf(cause)}`,
        { cause },
      );
    },
  );
  // A request with neither files nor `pull` applies what the user has edited in the guest.
  const isExplicit = request.pull || request.compose !== undefined || request['compose-env'] !== undefined;
  if (isExplicit && wasHealthy && tags.length === 0 && staged.changed.length === 0)
    return task.log(msg`[stack.upToDate] the stack already has these files and images`);
  const { type } = loadGuest(services, vmid).driver;
  // Backups and migrations wait until the stack has one of its two states.
  await guestLock(services, type, vmid, { signal: task.signal, reserves: true }, () =>
    switchOver(deployment, tags, wasHealthy),
  );
  await removeReplacedImages(stack, tags);
}

async function switchOver(
  deployment: Deployment,
  tags: readonly MovedTag[],
  wasHealthy: boolean,
): Promise<void> {
  const { stack, request, project, staged, task } = deployment;
  const { vmid } = stack;
  const snapshot = request.snapshot === false ? undefined : await planSnapshot(stack);
  task.undo(startServicesUndo, { vmid });
  // With the services stopped, the snapshot has every write that the old version has confirmed.
  task.log(msg`[stack.stoppingServices] stopping the services`);
  await stopServices(stack);
  if (snapshot) await snapshotStack(stack, snapshot, task);
  try {
    await commit({ ...stack, signal: undefined }, staged, snapshot === undefined);
    await pointTags(stack, tags, 'after');
    await startProject(
      stack,
      project,
      { timeoutSeconds: timeoutOf(deployment), settleSeconds: settleSeconds.change },
      task,
    );
  } catch (cause) {
    task.log(textOf(cause));
    await goBack(deployment, { snapshot, tags, wasHealthy }, cause);
    throw new RyokanError(
      'failed',
      msg`[stack.wentBack] stack ${vmid} has its previous state again: ${textOf(cause)}`,
      { cause },
    );
  }
  task.keep();
  if (snapshot)
    task.log(msg`[stack.previousState] the previous state is kept for 7 days in the snapshot '${snapshot}'`);
}

interface PreviousState {
  readonly snapshot: string | undefined;
  readonly tags: readonly MovedTag[];
  readonly wasHealthy: boolean;
}

async function goBack(
  deployment: Deployment,
  { snapshot, tags, wasHealthy }: PreviousState,
  failure: unknown,
) {
  // Canceling the task ends the change, and must not also cancel the way back.
  const task = { ...deployment.task, signal: new AbortController().signal };
  const stack = { ...deployment.stack, signal: undefined };
  const timeoutMs = defaultStackWaitSeconds * 1000;
  try {
    if (snapshot) {
      task.log(msg`[application.goesBack] going back to '${snapshot}'`);
      await rollBackStack(stack, snapshot, task);
      await removeReplacedImages(
        stack,
        tags.map((tag) => ({ ...tag, before: tag.after })),
      );
    } else {
      await stopServices(stack);
      await revertFiles(stack);
      await pointTags(stack, tags, 'before');
      if (wasHealthy) await runScript(stack, composeUp, [], { timeout: timeoutMs });
      if (wasHealthy) task.keep();
    }
    if (wasHealthy) await waitForBoot(stack, task);
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[stack.notGoneBack] the change of stack ${stack.vmid} failed (${textOf(failure)}), and so did going back: ${textOf(cause)}. Check the guest's snapshots and 'ryokan logs ${stack.vmid}'`,
      { cause },
    );
  } finally {
    if (failure instanceof ServiceFailure) await failure.saveOutput(stack);
  }
}

/** The unit of the boot has no process left once it has started all services. */
async function waitForBoot(stack: Stack, task: TaskContext): Promise<void> {
  const script = `until [ "$(systemctl show --value -p MainPID ${stackUnit})" = 0 ]; do sleep 0.3; done`;
  await runScript(stack, script, [], { timeout: defaultStackWaitSeconds * 1000 });
  await waitForHealth(stack, undefined, { timeoutSeconds: defaultStackWaitSeconds, settleSeconds: 0 }, task);
}

async function finish({ stack, project, ports, task }: Deployment): Promise<void> {
  const record: StartRecord = {
    project: project.name,
    lasting: lastingServices(project),
    ports: reachablePorts(project),
  };
  await runScript(stack, `cat >${startRecordFile}.new; mv ${startRecordFile}.new ${startRecordFile}`, [], {
    input: `${JSON.stringify(record)}\n`,
  });
  await ports.apply(task);
  task.log(msg`[stack.healthy] all services are up`);
}
