/** Reads what the source has recorded about a guest, and gives a guest that is taken over its pool and forwarded ports. */
import { formatNodePort } from '@ryokan/api/display/port-span.ts';
import { ParameterError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { addToPool, createPool, poolOf } from '../access/pools.ts';
import type { BackupServices } from '../backup/core/services.ts';
import { withStoredBackup } from '../backup/core/source.ts';
import { SiteFacts, siteFactsBlob } from '../backup/core/standby-blobs.ts';
import type { ConfigStore } from '../config-store/store.ts';
import {
  addPortForward,
  forwardWaitsText,
  isInForwardableNetwork,
  storedPortForwards,
} from '../guests/network/port-forwards.ts';
import type { StoredBackup } from '../storage/datastore/datastore.ts';
import { conform } from '../storage/datastore/site/conform.ts';
import type { TaskContext } from '../tasks/task.ts';

type Forward = NonNullable<SiteFacts['forwards']>[number];

/** Rejects if the file is damaged or invalid. */
export async function siteFactsIn(backup: StoredBackup): Promise<SiteFacts> {
  const data = await backup.blob(siteFactsBlob);
  return data ? conform(SiteFacts, JSON.parse(data.toString('utf8'))) : {};
}

/** Only adds, so it can be repeated, and keeps what was set at this site. A failure is a warning, because the guest must start. */
export async function adoptMemberships(
  services: BackupServices,
  vmid: number,
  point: string,
  task: TaskContext,
): Promise<void> {
  const { store } = services;
  const { pool, forwards = [] } = await withStoredBackup(services.storage, point, siteFactsIn).catch(
    (error: unknown): SiteFacts => {
      task.warn(
        msg`[standby.factsUnreadable] the pool and the forwarded ports of guest ${vmid} cannot be read from '${point}': ${textOf(error)}`,
      );
      return {};
    },
  );
  if (pool !== undefined)
    await joinPool(store, vmid, pool, task).catch((error: unknown) =>
      task.warn(
        msg`[standby.poolNotJoined] guest ${vmid} could not join the pool '${pool}': ${textOf(error)}`,
      ),
    );
  // An original keeps its own forwards, even if the other site had to use other ports.
  const present = storedPortForwards(store, vmid);
  const isPresent = ({ proto, port, guestPort }: Forward) => {
    const same = (other: Pick<Forward, 'proto' | 'guestPort'>) =>
      other.proto === proto && other.guestPort === guestPort;
    const own = present.filter(same);
    return own.some((other) => other.port === port) || own.length >= forwards.filter(same).length;
  };
  for (const forward of forwards.filter((wanted) => !isPresent(wanted)))
    await forwardPort(services, vmid, forward, task).catch((error: unknown) =>
      task.warn(
        msg`[standby.portNotForwarded] port ${formatNodePort(forward)} is not forwarded to guest ${vmid}: ${textOf(error)}`,
      ),
    );
}

async function joinPool(store: ConfigStore, vmid: number, pool: string, task: TaskContext): Promise<void> {
  if (poolOf(readUserConfig(store), vmid) !== undefined) return;
  const levels = pool.split('/');
  for (const id of levels.map((_, depth) => levels.slice(0, depth + 1).join('/')))
    if (!readUserConfig(store).pools.has(id)) await createPool(store, id, '', task.user);
  await addToPool(store, pool, vmid, task.user);
  task.log(msg`[standby.poolJoined] guest ${vmid} has joined the pool '${pool}'`);
}

async function forwardPort(
  services: BackupServices,
  vmid: number,
  { port, guestPort, proto, count }: Forward,
  task: TaskContext,
): Promise<void> {
  const request = {
    vmid,
    guestPort,
    count,
    proto: proto === 'udp' ? 'udp' : 'tcp',
    isRestored: true,
  } as const;
  const used = await addPortForward(services, { ...request, port }, task.user).catch((error: unknown) => {
    if (!(error instanceof ParameterError)) throw error;
    return addPortForward(services, request, task.user);
  });
  const [wanted, chosen] = [
    formatNodePort({ proto, port, count }),
    formatNodePort({ proto, port: used, count }),
  ];
  if (!isInForwardableNetwork(services, vmid)) task.warn(forwardWaitsText(vmid, { ...request, port: used }));
  else if (used === port) task.log(msg`[standby.portForwarded] port ${wanted} is forwarded to guest ${vmid}`);
  if (used !== port)
    task.warn(
      msg`[standby.portChanged] port ${wanted} is in use at this site, so guest ${vmid} gets port ${chosen} instead`,
    );
}
