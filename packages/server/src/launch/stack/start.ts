import { msg } from '@ryokan/api/text.ts';
import { GuestCommandTimeout } from '../../guests/exec/run.ts';
import { errorSummary, forServices, runScript, type Stack, tryScript } from '../../guests/stack/commands.ts';
import {
  type DefinedServices,
  definedServicesFile,
  problemOf,
  readStackState,
  type StackContainer,
  type StartRecord,
  startRecordFile,
} from '../../guests/stack/containers.ts';
import { stackUnit } from '../../guests/stack/layout.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { rememberStartedFiles } from './commit.ts';
import { ServiceFailure } from './failure.ts';
import { listed } from './findings.ts';
import { definedServices, externalNames, type Project } from './model.ts';

export interface Patience {
  readonly timeoutSeconds: number;
  /** How long a service without a health check must stay up. */
  readonly settleSeconds: number;
}

/** Many programs exit until their database accepts connections, and rely on being restarted. */
const restartGraceMs = 45_000;

/** The unit of the boot may still be waiting for a service. */
export const endBootUnit = `systemctl kill ${stackUnit} 2>/dev/null || :`;

export const stopServices = (stack: Stack): Promise<string> =>
  runScript(stack, `${endBootUnit}; stack-services stop`, [], forServices);

/** Nobody else can have created these in the guest. */
async function createExternals(stack: Stack, { networks, volumes }: Project): Promise<void> {
  for (const [kind, names] of Object.entries({
    network: externalNames(networks),
    volume: externalNames(volumes),
  })) {
    const script = `for name; do docker ${kind} inspect -- "$name" >/dev/null 2>&1 || docker ${kind} create -- "$name"; done`;
    if (names.length > 0) await runScript(stack, script, names);
  }
}

const asDefined = '--remove-orphans --no-build --pull never';
export const composeUp = `docker compose --progress plain up --detach ${asDefined}`;
export const composeCreate = `docker compose --progress plain create ${asDefined}`;

/** Returns true if the containers have the settings and images that the project's present files ask for. */
export async function containersMatchFiles(stack: Stack): Promise<boolean> {
  const { code, stdout } = await tryScript(stack, `${composeCreate} --dry-run 2>&1`);
  return code === 0 && !/Container \S+ +(?:Creating|Recreate|Removing)\b/.test(stdout);
}

/** Rejects with a ServiceFailure unless all services become healthy. */
export async function startProject(stack: Stack, project: Project, patience: Patience, task: TaskContext) {
  await createExternals(stack, project);
  task.log(msg`[stack.startingServices] starting the services`);
  const began = performance.now();
  const timeout = patience.timeoutSeconds * 1000;
  const expected = definedServices(project);
  const result = await tryScript(stack, composeUp, [], { timeout, maxOutputBytes: 16_384 }).catch(
    (error: unknown) => {
      if (!(error instanceof GuestCommandTimeout)) throw error;
    },
  );
  if (result && result.code !== 0) {
    const { containers } = await readStackState(stack, expected);
    const culprit = containers.find(({ container }) => result.stderr.includes(`container ${container} `));
    const failed =
      culprit ?? containers.find(({ name }) => result.stderr.includes(`service "${name}" didn't`));
    if (failed && problemOf(failed)) throw await failureOf(stack, failed);
    throw new ServiceFailure(
      msg`[stack.upFailed] Compose could not start the services`,
      errorSummary(result.stderr),
    );
  }
  const timeoutSeconds = Math.max(0, timeout - (performance.now() - began)) / 1000;
  const containers = await waitForHealth(stack, expected, { ...patience, timeoutSeconds }, task);
  const unchecked = containers.flatMap(({ name, state }) => (state === 'running' ? name : []));
  task.log(
    unchecked.length === 0
      ? msg`[stack.healthy] all services are up`
      : msg`[stack.onlyRunning] These services have no health check, so they have only been seen running for ${patience.settleSeconds} s: ${listed(unchecked)}. If one exits later, the guest becomes unhealthy; see 'ryokan list ${stack.vmid}'.`,
  );
}

const writeJson = (stack: Stack, file: string, value: object) =>
  runScript(stack, 'cat >"$1.new"; mv "$1.new" "$1"', [file], { input: `${JSON.stringify(value)}\n` });

/** From now on, the service check fails if one of the project's services has no container. */
export async function recordServices(stack: Stack, project: Project): Promise<void> {
  await writeJson(stack, definedServicesFile, definedServices(project));
}

/** Notes what has become healthy, for the service check and the next change. */
export async function recordStart(stack: Stack, project: Project, ports: readonly string[]): Promise<void> {
  const record: StartRecord = { project: project.name, ports: [...ports] };
  await rememberStartedFiles(stack);
  await Promise.all([recordServices(stack, project), writeJson(stack, startRecordFile, record)]);
}

/** Returns the containers as they were last seen. */
export async function waitForHealth(
  stack: Stack,
  expected: DefinedServices | undefined,
  { timeoutSeconds, settleSeconds }: Patience,
  task: TaskContext,
): Promise<readonly StackContainer[]> {
  const firstRestarts = new Map<string, number>();
  const hasFailed = ({ container, state, restarts, uptimeSeconds }: StackContainer): boolean => {
    if (state === 'stopped' || state === 'unhealthy') return true;
    if (state !== 'restarting' && restarts === 0) return false;
    const first = firstRestarts.get(container) ?? performance.now();
    firstRestarts.set(container, first);
    const lastStart = performance.now() - uptimeSeconds * 1000;
    return state === 'restarting' && lastStart - first > restartGraceMs;
  };
  const isPending = (one: StackContainer) =>
    problemOf(one) !== undefined ||
    (one.state === 'running' &&
      one.uptimeSeconds < Math.max(settleSeconds, firstRestarts.has(one.container) ? 15 : 0));
  const deadline = performance.now() + timeoutSeconds * 1000;
  let pending: StackContainer[] = [];
  const check = async () => {
    const { containers } = await readStackState(stack, expected);
    const failed = containers.filter(hasFailed);
    // A container that was never started only waits for the one that has failed.
    const culprit = failed.find((one) => one.state !== 'stopped' || 'exit-code' in one) ?? failed[0];
    if (culprit) throw await failureOf(stack, culprit);
    pending = containers.filter(isPending);
    const late = performance.now() > deadline && pending.find(problemOf);
    if (late) throw await failureOf(stack, late);
    const names = pending.map(({ name }) => name).join(', ');
    if (names)
      task.progress(1 - pending.length / containers.length, msg`[stack.waitingFor] waiting for ${names}`);
    return pending.length === 0 && containers;
  };
  const options = {
    intervalMs: 250,
    maxIntervalMs: 1000,
    // A short time limit must not fail services that are up and are only being watched.
    timeoutMs: (timeoutSeconds + settleSeconds) * 1000,
    signal: stack.signal,
  };
  const containers = await waitUntil(check, options);
  if (containers) return containers;
  throw await failureOf(stack, pending.find(problemOf) ?? pending[0]);
}

async function failureOf(stack: Stack, failed: StackContainer | undefined): Promise<ServiceFailure> {
  const text = (failed && problemOf(failed)) ?? msg`[stack.notSettled] the services did not stay up in time`;
  if (!failed || failed.isMissing) return new ServiceFailure(text, '');
  const checks = '{{with .State.Health}}{{range .Log}}{{.Output}}{{end}}{{end}}';
  const script = `docker logs --tail 20 -- "$1" 2>&1; docker inspect -f '${checks}' -- "$1" | grep . | tail -n 3`;
  const { stdout } = await tryScript(stack, script, [failed.container], { maxOutputBytes: 16_384 });
  return new ServiceFailure(text, stdout);
}
