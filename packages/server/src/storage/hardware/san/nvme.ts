/** Discovers and connects NVMe over TCP subsystems with nvme-cli. The kernel reconnects and combines the paths. */
import '@ryokan/api/schema/storage-options.ts';
import { lookup } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { checkFormat, splitList } from '@ryokan/api/schema/formats.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import { isMachineStopping } from '../../../host/process/systemd.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deadline } from '../../../util/deadline.ts';
import { waitUntil } from '../../../util/wait-until.ts';
import type { StorageConfig } from '../../core/driver.ts';
import { waitForUdev } from '../../tools/udev.ts';
import { nvmeProblem } from './initiator.ts';
import { isDue, joinPortal, reachable, splitPortal, withPort } from './portals.ts';
import { attribute, controllerFolder, readControllers, readSanDevices } from './topology.ts';

const ports = { discovery: 8009, data: 4420 };
/** While one controller works, the missing portals are tried only this often. */
const retryIntervalMs = 60_000;

const nvme = async (...args: string[]): Promise<string> =>
  (await runTool('nvme', args, { timeout: deadline(30_000, 'load') })).stdout;

async function loadDriver(): Promise<void> {
  if (!nvmeProblem() && !existsSync('/sys/module/nvme_tcp'))
    await run('modprobe', ['nvme-tcp']).catch((cause: unknown) => {
      throw new RyokanError(
        'state',
        msg`[san.noNvmeDriver] the kernel module for NVMe over TCP cannot be loaded: ${textOf(cause)}`,
        { cause },
      );
    });
  const problem = nvmeProblem();
  if (problem) throw new RyokanError('state', problem);
}

export const nvmePortalsOf = (list = ''): string[] => [
  ...new Set(
    splitList(list)
      .map((portal) => splitPortal(withPort(portal, ports.data)))
      .map(({ host, port }) => joinPortal(host, port)),
  ),
];

export const discoveryPortalsOf = (portal: string): string[] =>
  [ports.discovery, ports.data].map((port) => withPort(portal, port));

export const unreachableText = (portal: string) =>
  msg`[san.portalUnreachable] the portal ${portal} accepts no connection. Check the address and the network`;

export async function nvmeSubsystems(portal: string): Promise<{ subsysnqn: string; portals: string }[]> {
  await loadDriver();
  const [open] = await reachable(discoveryPortalsOf(portal));
  if (open === undefined) throw new RyokanError('failed', unreachableText(portal));
  const { host, port } = splitPortal(open);
  const { address } = await lookup(host);
  return parseDiscovery(await nvme('discover', '-t', 'tcp', '-a', address, '-s', String(port), '-o', 'json'));
}

export function parseDiscovery(json: string): { subsysnqn: string; portals: string }[] {
  const { records = [] } = JSON.parse(json.trim() || '{}') as { records?: Record<string, unknown>[] };
  const found = new Map<string, Set<string>>();
  for (const record of records) {
    const field = (name: string) => String(record[name] ?? '').trim();
    if (field('subtype') !== 'nvme subsystem' || field('trtype') !== 'tcp') continue;
    const portal = joinPortal(field('traddr'), field('trsvcid'));
    if (checkFormat('pve-storage-nvme-portal', portal) === undefined)
      found.set(field('subnqn'), new Set(found.get(field('subnqn'))).add(portal));
  }
  return [...found].map(([subsysnqn, portals]) => ({ subsysnqn, portals: [...portals].join(',') }));
}

export const controllersOf = (subsystem: string) =>
  readControllers().filter(({ target }) => target === subsystem);

/** Connects through each portal that has no controller. Rejects unless at least one controller is live. */
export async function connectSubsystem(
  properties: StorageConfig['properties'],
  runFolder: string,
): Promise<void> {
  const { subsysnqn = '', portals = '', 'fast-io-fail-tmo': failSeconds = '120' } = properties;
  await loadDriver();
  const isLive = () => controllersOf(subsysnqn).some(({ state }) => state === 'live');
  const connected = controllersOf(subsysnqn).map(({ portal }) => portal);
  const missing = nvmePortalsOf(portals).filter((portal) => !connected.includes(portal));
  let reason: AnyText = unreachableText(portals);
  if (missing.length > 0 && ((await isDue(runFolder, 'connect', retryIntervalMs)) || !isLive()))
    for (const portal of await reachable(missing))
      await connectPortal(subsysnqn, portal).catch((error: unknown) => {
        reason = textOf(error);
      });
  for (const { name } of controllersOf(subsysnqn)) {
    // Once the kernel gives up a controller, the disk disappears, and its guests could never continue.
    await setTimeoutOf(name, 'ctrl_loss_tmo', '-1');
    await setTimeoutOf(name, 'fast_io_fail_tmo', failSeconds);
  }
  if (!isLive())
    throw new RyokanError(
      'state',
      msg`[san.notConnected] there is no connection to '${subsysnqn}': ${reason}`,
    );
}

async function connectPortal(subsystem: string, portal: string): Promise<void> {
  const { host, port } = splitPortal(portal);
  await nvme('connect', '-t', 'tcp', '-n', subsystem, '-a', host, '-s', String(port), '--ctrl-loss-tmo=-1');
  // The kernel scans in the background. The wait expires if the subsystem has no namespace.
  const hasNamespace = () =>
    readSanDevices().some(({ paths }) =>
      paths.some((path) => path.target === subsystem && path.portal === portal),
    );
  await waitUntil(hasNamespace, { intervalMs: 100, timeoutMs: deadline(3000, 'load').ms() });
  await waitForUdev();
}

async function setTimeoutOf(controller: string, name: string, seconds: string): Promise<void> {
  const path = join(controllerFolder(controller), name);
  if ([seconds, ''].includes(attribute(path).replace('off', '-1'))) return;
  // A task that outlives the daemon must not revert the timeout that shutdown.ts has set.
  if (name !== 'ctrl_loss_tmo' || !(await isMachineStopping())) await writeFile(path, seconds);
}

export async function disconnectController(controller: string): Promise<void> {
  await nvme('disconnect', '--device', controller);
}
