/** Answers questions about a running stack. */
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type { StackService, stackLogs, stackPreview } from '@ryokan/api/methods/guests/stacks.ts';
import { logsScript } from '@ryokan/api/schema/images/stack.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import type { Caller } from '../../access/caller.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { requireGuestOwner } from '../../guests/core/guest-store.ts';
import { loadLocalGuest } from '../../guests/guest.ts';
import { findLoginAddress, watchGuestAddresses } from '../../guests/network/addresses.ts';
import { type ConnectionCaller, nodeHostForCaller } from '../../guests/network/connection.ts';
import { forServices, isStack, runScript, type Stack } from '../../guests/stack/commands.ts';
import { readStackState } from '../../guests/stack/containers.ts';
import { checkProject } from './deploy.ts';
import { failureFile, ServiceFailure } from './failure.ts';
import { listed } from './findings.ts';
import { nodePortOf } from './ports.ts';
import { discard, type ProjectFiles, readProjectFiles, stage } from './staging.ts';

/** Throws unless the guest is a running stack of this node. */
export function requireStack(services: GuestServices, vmid: number, signal?: AbortSignal): Stack {
  const guest = loadLocalGuest(services, requireGuestOwner(services.store, vmid).type, vmid);
  if (!isStack(guest.config.properties))
    throw new RyokanError(
      'unsupported',
      msg`[stack.notStack] guest ${vmid} is not a stack. Create one with 'ryokan launch ./compose.yaml NAME'`,
    );
  if (!guest.isRunning())
    throw new RyokanError('state', msg`[stack.stopped] stack ${vmid} is not running. Start it first`);
  return { services, vmid, signal };
}

export async function listServices(stack: Stack, caller: ConnectionCaller): Promise<StackService[]> {
  const { services, vmid } = stack;
  await watchGuestAddresses(services, vmid);
  const [{ containers }, own, nodeHost] = await Promise.all([
    readStackState(stack),
    findLoginAddress(services, vmid),
    nodeHostForCaller(services, caller),
  ]);
  return containers.map(
    ({ uptimeSeconds: _uptime, restarts: _restarts, isMissing: _isMissing, ports, ...service }) => ({
      ...service,
      ports: ports.map(({ isLoopback, ...port }) => {
        if (isLoopback) return port;
        const nodePort = nodePortOf(stack, port);
        const host = nodePort ? nodeHost : own?.address;
        const address = host && `${host.includes(':') ? `[${host}]` : host}:${nodePort ?? port.port}`;
        return { ...port, ...(nodePort ? { 'node-port': nodePort } : {}), ...(address ? { address } : {}) };
      }),
    }),
  );
}

export function readLogs(
  stack: Stack,
  { service, lines = 100, failed }: ParamsOf<typeof stackLogs>,
): Promise<string> {
  const options = { maxOutputBytes: 512 * 1024 };
  if (failed) return runScript(stack, `[ ! -f ${failureFile} ] || cat ${failureFile}`, [], options);
  const args = [`--tail=${lines}`, ...(service ? ['--no-log-prefix', service] : [])];
  return runScript(stack, logsScript, args, options);
}

export async function restartService(stack: Stack, service: string): Promise<void> {
  const { containers } = await readStackState(stack);
  const names = containers.flatMap(({ name, isMissing }) => (isMissing ? [] : name));
  // Compose does nothing, and succeeds, for a service without a container.
  if (!names.includes(service))
    throw new RyokanError(
      'not-found',
      msg`[stack.noSuchService] stack ${stack.vmid} has no container for the service '${service}'. Check its name and its profile. These services can be restarted: ${listed(names) || '-'}`,
    );
  await runScript(stack, 'docker compose restart --no-deps "$1"', [service], forServices);
}

export async function previewChange(
  stack: Stack,
  caller: Caller,
  files: ProjectFiles,
): Promise<ResultOf<typeof stackPreview>> {
  const { createPatch } = await import('diff');
  const [present, state] = await Promise.all([readProjectFiles(stack), readStackState(stack)]);
  const staged = await stage(stack, files, present['compose-env']);
  try {
    const { warnings } = await checkProject(stack, caller, staged, state);
    const changes = staged.changed.map((path) => {
      const key = path === staged.composeName ? 'compose' : path === '.env' ? 'compose-env' : undefined;
      const text = key && staged.texts[key];
      // The time limit keeps two large, unrelated texts from blocking the daemon.
      const patch =
        key &&
        text !== undefined &&
        createPatch(path, present[key], text, '', '', { context: 3, timeout: 200, stripTrailingCr: true });
      const diff = patch && /^@@.*/ms.exec(patch)?.[0];
      return diff ? { path, diff } : { path };
    });
    return { changes, warnings: warnings.map((message) => withTexts({ message })) };
  } catch (error) {
    if (!(error instanceof ServiceFailure)) throw error;
    // Only the caller sees the error of a parameter.
    throw new ParameterError({
      compose: msg`[stack.rejectedBecause] Compose cannot read the project: ${error.output}`,
    });
  } finally {
    if (!files.upload) await discard(stack, staged);
  }
}
