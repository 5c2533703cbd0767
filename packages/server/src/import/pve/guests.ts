/** Finds the guests of a Proxmox VE cluster and queries their state. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import type { PowerState, SourceGuest } from '../assistant/source.ts';
import { invalidResponseError, type PveApi } from './api.ts';

export interface PveGuest extends SourceGuest {
  readonly host: string;
  readonly pool?: string | undefined;
}

/** Proxmox VE leaves the same lock on a guest that it has migrated to another cluster. */
export const retirementLock = 'migrate';

const resourceSchema = Type.Object({
  // Perl encodes a number as a string once it has been used as one.
  vmid: Type.Union([Type.Integer(), Type.String()]),
  type: Type.String(),
  node: Type.String(),
  name: Type.Optional(Type.Unknown()),
  status: Type.Optional(Type.Unknown()),
  pool: Type.Optional(Type.Unknown()),
  maxdisk: Type.Optional(Type.Unknown()),
});
const statusSchema = Type.Object({
  status: Type.String(),
  qmpstatus: Type.Optional(Type.Unknown()),
  lock: Type.Optional(Type.Unknown()),
  pid: Type.Optional(Type.Unknown()),
});
const tasksSchema = Type.Array(Type.Object({ upid: Type.String(), type: Type.String() }));

export const guestPath = ({ host, type, id }: PveGuest): string => `/nodes/${host}/${type}/${id}`;

const powerOf = (status: unknown): PowerState =>
  status === 'stopped' ? 'off' : status === undefined || status === 'unknown' ? 'unknown' : 'on';

/** `power` can be ten seconds old, and `size` covers only the boot disk. */
export async function listGuests(api: PveApi): Promise<PveGuest[]> {
  const rows = await api.get(Type.Array(resourceSchema), '/cluster/resources', { type: 'vm' });
  return rows
    .map(({ vmid, type, node, name, status, maxdisk, pool }): PveGuest => {
      const id = String(vmid);
      // These values become part of paths and of options for ssh.
      if (
        (type !== 'qemu' && type !== 'lxc') ||
        !/^\d{3,9}$/.test(id) ||
        !/^[a-z\d][a-z\d-]{0,62}$/i.test(node)
      )
        throw invalidResponseError(JSON.stringify([node, type, id]).slice(0, 200));
      const size = Number(maxdisk) || undefined;
      return {
        id,
        vmid: Number(id),
        type,
        host: node,
        ...(pool ? { pool: String(pool) } : {}),
        name: String(name ?? id),
        power: powerOf(status),
        size,
      };
    })
    .sort((a, b) => Number(a.id) - Number(b.id));
}

/** The result must not be cached, because the guest can migrate at any time. */
export async function findGuest(api: PveApi, id: string): Promise<PveGuest> {
  const guest = (await listGuests(api)).find((candidate) => candidate.id === id);
  if (guest) return guest;
  throw new RyokanError(
    'not-found',
    msg`[pveSource.noGuest] guest '${id}' does not exist at the source, or the user lacks VM.Audit on it`,
  );
}

export async function currentPower(api: PveApi, guest: PveGuest, isRetired = false): Promise<PowerState> {
  const { status, qmpstatus, lock } = await api.get(statusSchema, `${guestPath(guest)}/status/current`);
  if (isRetired && lock === retirementLock) return powerOf(status);
  // The backup of a stopped VM starts QEMU, but not the guest.
  if (lock === 'backup' && qmpstatus === 'prelaunch') return 'unknown';
  // A backup, migration or rollback stops a guest and then starts it again. A hibernated VM has unwritten data.
  return status === 'stopped' && lock ? 'unknown' : powerOf(status);
}

/** Returns the PID of a running container's init process on its host. */
export async function initPid(api: PveApi, guest: PveGuest): Promise<number | undefined> {
  const pid = Number((await api.get(statusSchema, `${guestPath(guest)}/status/current`)).pid);
  return Number.isSafeInteger(pid) && pid > 1 ? pid : undefined;
}

/** Returns the ID of the last task that may have changed the guest's volumes. Every start is such a task. */
export async function lastChange(api: PveApi, { host, id }: PveGuest): Promise<string> {
  const tasks = await api.get(tasksSchema, `/nodes/${host}/tasks`, {
    vmid: id,
    source: 'all',
    limit: '1000',
  });
  const changing = /start|reboot|resume|rollback|restore|create|migrate|move|resize/;
  return tasks.find(({ type }) => changing.test(type))?.upid ?? '';
}
