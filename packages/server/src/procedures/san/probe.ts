/** Finds the targets and LUNs behind the address of an array. */
import { join } from 'node:path';
import { checkValue } from '@ryokan/api/check-value.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { sanProbe } from '@ryokan/api/methods/storage/san.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Services } from '../../node/services.ts';
import { iscsiTargets } from '../../storage/core/config/scan.ts';
import { restrictAutoActivation } from '../../storage/hardware/san/auto-activation.ts';
import { enabledStorages, targetOf } from '../../storage/hardware/san/configured.ts';
import { localUserOf } from '../../storage/hardware/san/contents.ts';
import { IscsiSessions } from '../../storage/hardware/san/iscsi-sessions.ts';
import {
  connectSubsystem,
  controllersOf,
  disconnectController,
  discoveryPortalsOf,
  nvmeSubsystems,
  unreachableText,
} from '../../storage/hardware/san/nvme.ts';
import { reachable, withPort } from '../../storage/hardware/san/portals.ts';
import {
  isOfTarget,
  readSanDevices,
  readSessions,
  type SanDevice,
} from '../../storage/hardware/san/topology.ts';
import { listLuns } from './luns.ts';
import { scanBuses } from './rescan.ts';

type Request = ParamsOf<typeof sanProbe>;
export type Target = ResultOf<typeof sanProbe>['targets'][number];

async function targetsAt(portal: string, transport: Target['transport']): Promise<Target[]> {
  if (transport === 'nvmeof')
    return (await nvmeSubsystems(portal)).map(({ subsysnqn, portals }) => ({
      transport,
      target: subsysnqn,
      portals,
    }));
  const found = await iscsiTargets(portal, { keepsRecords: true });
  return found.map(({ target, portal: portals }) => ({ transport, target, portals }));
}

async function transportsAt(portal: string, wanted: Request['transport']): Promise<Target['transport'][]> {
  // A well-known port rules out the other protocol, whose request would only time out.
  const [iscsi, nvme] = await Promise.all([
    reachable((wanted ? wanted === 'iscsi' : !/:(?:4420|8009)$/.test(portal)) ? [withPort(portal)] : []),
    reachable((wanted ? wanted === 'nvmeof' : !portal.endsWith(':3260')) ? discoveryPortalsOf(portal) : []),
  ]);
  if (iscsi.length + nvme.length === 0) throw new RyokanError('failed', unreachableText(portal));
  return [...(iscsi.length > 0 ? ['iscsi' as const] : []), ...(nvme.length > 0 ? ['nvmeof' as const] : [])];
}

/** Returns the targets that match the request, with the portals that this node can reach. Empty without a portal. */
export async function discoverTargets({ portal = '', transport, target }: Request): Promise<Target[]> {
  const found = new Map<string, Target>();
  const errors: unknown[] = [];
  for (const address of splitList(portal)) {
    for (const protocol of await transportsAt(address, transport)) {
      const announced = await targetsAt(address, protocol).catch((error: unknown) => void errors.push(error));
      for (const one of announced ?? []) {
        if ((target ?? one.target) !== one.target) continue;
        if (checkValue(sanProbe.params.properties.target, one.target).error !== undefined) continue;
        // An array also announces its ports in other networks, and behind NAT it announces only those.
        const open = await reachable(splitList(`${found.get(one.target)?.portals ?? ''},${one.portals}`));
        found.set(one.target, { ...one, portals: open.join(',') || address });
      }
    }
  }
  if (found.size > 0 || portal === '') return [...found.values()];
  throw (
    errors[0] ??
    new RyokanError(
      'not-found',
      msg`[san.noTarget] ${portal} offers this node no matching target. On the array, admit the initiator names that 'pvesm san status' shows`,
    )
  );
}

/** Returns the options of the storage that connects to a target. */
export const propertiesOf = ({ transport, target, portals }: Target): Record<string, string> =>
  transport === 'iscsi' ? { target, portal: splitList(portals)[0] ?? '' } : { subsysnqn: target, portals };

/** Without a target, the LUNs are those that need no login. */
export const isBehind =
  (target: Target | undefined) =>
  (lun: SanDevice): boolean =>
    target ? isOfTarget(lun, target.target) : !['iscsi', 'nvme-tcp'].includes(lun.transport);

/** Runs `work` while the node is connected. A new connection ends afterwards, unless something has begun to use it. */
export function withConnection<T>(
  services: Services,
  chosen: Target | undefined,
  work: () => Promise<T>,
): Promise<T> {
  const connected = async () => {
    const { target = '' } = chosen ?? {};
    const storage = () => enabledStorages(services).find((config) => targetOf(config) === target)?.storage;
    const isNew =
      !readSessions().some((session) => session.target === target) && controllersOf(target).length === 0;
    const runFolder = join(services.paths.run, 'san-probe');
    const properties = chosen ? propertiesOf(chosen) : {};
    const sessions = new IscsiSessions(target, withPort(properties.portal ?? ''), runFolder);
    await restrictAutoActivation();
    try {
      const existing = storage();
      if (existing !== undefined) await services.storage.driver(existing);
      else if (chosen && isNew)
        await (chosen.transport === 'iscsi' ? sessions.connect() : connectSubsystem(properties, runFolder));
      await scanBuses();
      return await work();
    } finally {
      if (chosen && isNew && storage() === undefined && (await isIdle(chosen))) {
        if (chosen.transport === 'iscsi') await sessions.disconnect();
        for (const { name } of controllersOf(target)) await disconnectController(name);
      }
    }
  };
  return services.locks.with('san-connection', connected);
}

/** A multipath device would stay behind without paths. */
async function isIdle(target: Target): Promise<boolean> {
  for (const lun of readSanDevices().filter(isBehind(target)))
    if (lun.multipath === 'map' || (await localUserOf(lun)) !== undefined) return false;
  return true;
}

export async function probe(services: Services, request: Request): Promise<ResultOf<typeof sanProbe>> {
  const targets = await discoverTargets(request);
  if (targets.length > 1) return { targets };
  return {
    targets,
    luns: await withConnection(services, targets[0], () => listLuns(services, isBehind(targets[0]))),
  };
}
