/** Remembers the guests of recent launches, and tells their user how to log in. */

import { join } from 'node:path';
import type { LaunchedGuest } from '@ryokan/api/methods/guests/launch.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import type { Caller } from '../access/caller.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, guestOwner } from '../guests/core/guest-store.ts';
import { currentIdentity, type GuestIdentity, isSameGuest } from '../guests/core/identity.ts';
import { type ConnectionCaller, GuestConnections } from '../guests/network/connection.ts';
import { directCommand } from '../guests/network/connection-advice.ts';
import { defineStateFile } from '../host/records/state-file.ts';

const maxRecords = 500;

interface LaunchRecord {
  readonly upid: string;
  readonly owner: string;
  readonly identity: GuestIdentity;
  readonly vmid: number;
  readonly type: GuestType;
  readonly name: string;
  readonly isNat: boolean;
  readonly hasSsh: boolean;
  readonly isApplication?: boolean;
  readonly isStack?: boolean;
}

const records = defineStateFile<LaunchRecord[], GuestServices>({
  path: ({ paths }) => join(paths.run, 'launches.json'),
  schema: Type.Array(Type.Object({ upid: Type.String(), vmid: Type.Integer() })),
  onDamage: 'reset',
});

export const recordLaunchedGuest = (services: GuestServices, record: LaunchRecord): Promise<void> =>
  services.locks.with(
    'launches',
    () => records.write(services, [...(records.read(services) ?? []), record].slice(-maxRecords)),
    { timeout: 120_000 },
  );

export class LaunchResults {
  private readonly connections: GuestConnections;

  constructor(private readonly services: GuestServices) {
    this.connections = new GuestConnections(services);
  }

  /** Omits the guests that have been removed or have left the node. */
  list(caller: Caller & ConnectionCaller, upid: string): Promise<LaunchedGuest[]> {
    const { store, settings } = this.services;
    const own = (records.read(this.services) ?? []).filter(({ vmid, ...record }) => {
      if (record.upid !== upid || (record.owner !== caller.user && !caller.isRoot)) return false;
      if (!caller.can(`/vms/${vmid}`, ['VM.Audit', 'VM.Allocate'], true)) return false;
      const identity = currentIdentity(store, vmid);
      return (
        identity !== undefined &&
        isSameGuest(identity, record.identity) &&
        guestOwner(store, vmid)?.node === settings.node
      );
    });
    return Promise.all(own.map((record) => this.describe(record, caller)));
  }

  private async describe(
    { vmid, type, name, isNat, hasSsh, isApplication, isStack }: LaunchRecord,
    caller: ConnectionCaller,
  ): Promise<LaunchedGuest> {
    const connection = await this.connections.describe(vmid, caller, { hasSsh });
    const { state, user, address, port } = connection;
    const command = address && directCommand(user, address);
    return {
      vmid,
      type,
      name,
      nat: isNat ? 1 : 0,
      state,
      user,
      address,
      port,
      command,
      connection,
      ...(isApplication ? { application: 1 } : {}),
      ...(isStack ? { stack: 1 } : {}),
    };
  }
}
