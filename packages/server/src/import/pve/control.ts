/** Shuts down and starts the guests of a Proxmox VE cluster, and keeps the cluster from starting them. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { waitUntil } from '../../util/wait-until.ts';
import type { SourceControl, SourceNote } from '../assistant/source.ts';
import type { PveApi } from './api.ts';
import { currentPower, findGuest, guestPath, type PveGuest } from './guests.ts';

/** The shutdown task locks the guest's config for this long. A slower guest continues to shut down afterwards. */
const shutdownTaskSeconds = 60;
/** The HA manager works in rounds of ten seconds, and a new one takes over after two minutes. */
const haWait = { intervalMs: 500, maxIntervalMs: 2000, timeoutMs: 180_000 };

const anyObject = Type.Record(Type.String(), Type.Unknown());
const resourcesSchema = Type.Array(Type.Object({ sid: Type.String(), state: Type.Optional(Type.String()) }));
const managerSchema = Type.Object({
  manager_status: Type.Object({ service_status: Type.Optional(anyObject) }),
});

const serviceId = ({ type, id }: PveGuest): string => `${type === 'qemu' ? 'vm' : 'ct'}:${id}`;

/** Returns the requested HA state, or undefined if the guest is not an HA resource. */
async function haState(api: PveApi, guest: PveGuest): Promise<string | undefined> {
  const resources = await api.get(resourcesSchema, '/cluster/ha/resources');
  const resource = resources.find(({ sid }) => sid === serviceId(guest));
  return resource && (resource.state ?? 'started');
}

async function startsAtBoot(api: PveApi, guest: PveGuest): Promise<boolean> {
  return Number((await api.get(anyObject, `${guestPath(guest)}/config`, { current: '1' })).onboot) === 1;
}

/** Uses the state `ignored`, because `stopped` and `disabled` force a slow guest off, and a removal loses its rules. */
async function releaseFromHa(api: PveApi, guest: PveGuest): Promise<void> {
  const sid = serviceId(guest);
  const state = await haState(api, guest);
  if (state === undefined) return;
  if (state !== 'ignored') await api.put(`/cluster/ha/resources/${sid}`, { state: 'ignored' });
  // Until the manager has dropped the resource, its node would start the guest again.
  const isReleased = async () =>
    !(await api.get(managerSchema, '/cluster/ha/status/manager_status')).manager_status.service_status?.[sid];
  if (await waitUntil(isReleased, { ...haWait, signal: api.signal })) return;
  throw new RyokanError(
    'failed',
    msg`[pveSource.haBusy] the HA manager of the source still manages ${sid}. Check 'ha-manager status' there`,
  );
}

async function shutDown(api: PveApi, guest: PveGuest): Promise<void> {
  if ((await currentPower(api, guest)) === 'off') return;
  const params = { timeout: String(shutdownTaskSeconds), forceStop: '0' };
  const since = performance.now();
  try {
    await api.runTask(guest.host, 'POST', `${guestPath(guest)}/status/shutdown`, params);
  } catch (error) {
    if (!(error instanceof RyokanError) || error.code !== 'failed') throw error;
    const isSlow = performance.now() - since > (shutdownTaskSeconds - 2) * 1000;
    if (!isSlow && (await currentPower(api, guest)) !== 'off') throw error;
  }
}

async function start(api: PveApi, id: string): Promise<void> {
  const isOn = async () => (await currentPower(api, await findGuest(api, id))) === 'on';
  if (await isOn()) return;
  const guest = await findGuest(api, id);
  await api.runTask(guest.host, 'POST', `${guestPath(guest)}/status/start`).catch(async (error: unknown) => {
    if (!(await isOn())) throw error;
  });
  // For an HA resource, the task only passes the request to the manager.
  if (await waitUntil(isOn, { ...haWait, signal: api.signal })) return;
  throw new RyokanError(
    'failed',
    msg`[pveSource.notStarted] guest ${id} has not started at the source. Check its tasks there`,
  );
}

/** A cluster loses its quorum as its nodes are reinstalled, and still responds to every query then. */
async function startObstacle(api: PveApi, guest: PveGuest): Promise<AnyText | undefined> {
  const blocker = (await checkPermissions(api, guest)).find(({ level }) => level === 'blocker');
  if (blocker) return blocker.message;
  const status = await api.get(Type.Array(anyObject), '/cluster/status');
  return status.some(({ type, quorate }) => type === 'cluster' && !Number(quorate))
    ? msg`[pveSource.noQuorum] The source cluster has no quorum.`
    : undefined;
}

export const guestControl = (api: PveApi): SourceControl => ({
  async readAutostart(id) {
    const guest = await findGuest(api, id);
    return { onboot: (await startsAtBoot(api, guest)) ? '1' : '0', ha: (await haState(api, guest)) ?? '' };
  },
  async disableAutostart(id) {
    await releaseFromHa(api, await findGuest(api, id));
    const guest = await findGuest(api, id);
    if (await startsAtBoot(api, guest)) await api.put(`${guestPath(guest)}/config`, { onboot: '0' });
  },
  async restoreAutostart(id, { onboot, ha }) {
    const guest = await findGuest(api, id);
    if (onboot === '1' && !(await startsAtBoot(api, guest)))
      await api.put(`${guestPath(guest)}/config`, { onboot });
    if (ha && ha !== 'ignored' && (await haState(api, guest)) === 'ignored')
      await api.put(`/cluster/ha/resources/${serviceId(guest)}`, { state: ha });
  },
  shutDown: async (id) => shutDown(api, await findGuest(api, id)),
  startObstacle: async (id) => startObstacle(api, await findGuest(api, id)),
  start: (id) => start(api, id),
});

/** Also reports an HA resource, because reading it takes one of the privileges. */
export async function checkPermissions(api: PveApi, guest: PveGuest): Promise<SourceNote[]> {
  const missing = async (path: string, ...privileges: string[]) => {
    const granted = await api.get(Type.Record(Type.String(), anyObject), '/access/permissions', { path });
    // The value of a privilege says only whether it propagates.
    return privileges
      .filter((privilege) => granted[path]?.[privilege] === undefined)
      .map(
        (privilege): SourceNote => ({
          level: privilege === 'VM.Snapshot' ? 'warning' : 'blocker',
          message: msg`[pveSource.privilege] The user lacks the privilege ${privilege} on ${path} at the source.`,
        }),
      );
  };
  const notes = await missing('/', 'Sys.Audit');
  if (notes.length === 0 && ((await haState(api, guest)) ?? 'ignored') !== 'ignored') {
    notes.push(...(await missing('/', 'Sys.Console')), {
      level: 'omitted',
      message: msg`[pveSource.ha] The HA settings are not imported. The cutover sets the HA state at the source to 'ignored'.`,
    });
  }
  return [
    ...notes,
    // Without this privilege, the task list would hide that another user has started the guest.
    ...(await missing(`/nodes/${guest.host}`, 'Sys.Audit')),
    ...(await missing(`/vms/${guest.id}`, 'VM.PowerMgmt', 'VM.Config.Options', 'VM.Snapshot')),
  ];
}
