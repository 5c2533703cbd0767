/** Lists this node's iSCSI sessions and NVMe controllers. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type {
  sanIscsiTargets,
  sanNvmeControllers,
  sanNvmeDisconnect,
} from '@ryokan/api/methods/storage/san.ts';
import { msg } from '@ryokan/api/text.ts';
import { enabledStorages, type SanContext, targetOf } from '../../storage/hardware/san/configured.ts';
import { localUserOf } from '../../storage/hardware/san/contents.ts';
import { nvmePortalsOf } from '../../storage/hardware/san/nvme.ts';
import { readControllers, readSanDevices, readSessions } from '../../storage/hardware/san/topology.ts';

type TargetRow = ResultOf<typeof sanIscsiTargets>[number];

/** The kernel calls a session FAILED while it still holds back I/O, and FREE once it has given up. */
const sessionStates: Readonly<Record<string, TargetRow['state']>> = {
  LOGGED_IN: 'logged-in',
  FAILED: 'recovering',
  FREE: 'failed',
};

const storageOf = (context: SanContext, target: string) =>
  enabledStorages(context).find((config) => targetOf(config) === target)?.storage;

export function listIscsiTargets(context: SanContext): TargetRow[] {
  const paths = readSanDevices().flatMap((lun) => lun.paths);
  const rows = readSessions().map(
    ({ name, target, portal, state }): TargetRow => ({
      target,
      portal,
      state: sessionStates[state] ?? 'unknown',
      'session-id': Number(name.replace('session', '')),
      'kernel-state': state,
      'used-by-storage': storageOf(context, target),
      devices: paths
        .filter(({ connection }) => connection === name)
        .map(({ device, unit }) => ({ devpath: `/dev/${device}`, lun: Number(unit.split('.').at(-1)) })),
    }),
  );
  for (const { storage, type, properties } of enabledStorages(context)) {
    const { target = '', portal = '' } = properties;
    if (type === 'iscsi' && !rows.some((row) => row.target === target))
      rows.push({ target, portal, state: 'not-connected', 'used-by-storage': storage, devices: [] });
  }
  return rows;
}

export function listControllers(context: SanContext): ResultOf<typeof sanNvmeControllers> {
  const paths = readSanDevices().flatMap((lun) => lun.paths);
  return readControllers().map(({ name, target, ...facts }) => ({
    controller: name,
    subsysnqn: target,
    ...facts,
    'used-by-storage': storageOf(context, target),
    namespaces: paths.filter(({ connection }) => connection === name).length,
  }));
}

/** The kernel reuses the names of controllers, so the caller may state which one it means. */
export async function assertCanDisconnect({
  controller,
  subsysnqn,
  portal,
}: ParamsOf<typeof sanNvmeDisconnect>) {
  const found = readControllers().find(({ name }) => name === controller);
  const isSamePortal =
    portal === undefined || [portal, ...nvmePortalsOf(portal)].includes(found?.portal ?? '');
  if (!found || !isSamePortal || (subsysnqn ?? found.target) !== found.target)
    throw new RyokanError(
      'not-found',
      msg`[san.noController] the controller '${controller}' does not exist, or belongs to another connection`,
    );
  for (const lun of readSanDevices()) {
    const others = lun.paths.filter(({ connection }) => connection !== controller);
    if (others.length === lun.paths.length || others.some(({ isUsable }) => isUsable)) continue;
    const user = await localUserOf(lun);
    if (user !== undefined)
      throw new RyokanError(
        'state',
        msg`[san.lastPath] LUN ${lun.wwid} has no other working path, and is in use: ${user}`,
      );
  }
}
