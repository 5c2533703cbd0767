/** Remembers the guests of recent launches, and tells their user how to log in. */
import { join } from 'node:path';
import { networkMatcher, parseIp } from '@ryokan/api/ip-address.ts';
import type { LaunchedGuest } from '@ryokan/api/methods/guests/launch.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import type { Caller } from '../access/caller.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, guestOwner } from '../guests/core/guest-store.ts';
import { currentIdentity, type GuestIdentity, isSameGuest } from '../guests/core/identity.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { findGuestAddresses, type GuestAddress } from '../guests/network/addresses.ts';
import { portState } from '../host/net/port-probe.ts';
import { defineStateFile } from '../host/records/state-file.ts';
import { interfaceAddresses } from '../network/bridge.ts';

export const sshPort = 22;
const maxRecords = 500;
const probeTimeoutMs = 1000;

interface LaunchRecord {
  readonly upid: string;
  readonly owner: string;
  readonly identity: GuestIdentity;
  readonly vmid: number;
  readonly type: GuestType;
  readonly name: string;
  readonly user: string | undefined;
  readonly port: number | undefined;
  readonly isNat: boolean;
  readonly hasSsh: boolean;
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

/** Returns true if the node has an address in the same subnet, on the guest's bridge or one of its VLANs. */
async function sharesSubnet({ address, bridge }: GuestAddress): Promise<boolean> {
  const subnets = (await interfaceAddresses())
    .filter(({ device }) => device === bridge || device.replace(/[.v]\d+$/, '') === bridge)
    .map((own) => `${own.address}/${own.prefix}`);
  const ip = parseIp(address);
  return ip !== undefined && networkMatcher(...subnets)(ip);
}

export class LaunchResults {
  /** OpenSSH blocks an address that keeps connecting without a login, so a guest that has responded is left alone. */
  private readonly responded = new Set<string>();

  constructor(private readonly services: GuestServices) {}

  /** Omits the guests that have been removed or have left the node. */
  list(caller: Caller, upid: string): Promise<LaunchedGuest[]> {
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
    return Promise.all(own.map((record) => this.describe(record)));
  }

  private async describe({
    upid,
    vmid,
    type,
    name,
    port,
    isNat,
    hasSsh,
    ...record
  }: LaunchRecord): Promise<LaunchedGuest> {
    // The owner of a template chooses the name, and another user pastes it into a shell.
    const user = /^\w[\w.-]*$/.exec(record.user ?? '')?.[0];
    const guest = {
      vmid,
      type,
      name,
      nat: isNat ? 1 : 0,
      ...(user ? { user } : {}),
      ...(port ? { port } : {}),
    } as const;
    if (!guestDrivers[type].lifecycle.isRunning(this.services.paths, vmid))
      return { ...guest, state: 'stopped' };
    if (!hasSsh) return { ...guest, state: 'running' };
    const [found] = await findGuestAddresses(this.services, vmid);
    if (!found) return { ...guest, state: 'waiting' };
    const { address, source } = found;
    const known = { ...guest, address, command: `ssh ${user ? `${user}@` : ''}${address}` };
    // A user can configure any address, and must not be able to probe other hosts through the node.
    if (source === 'config' || (source === 'neighbor' && !(await sharesSubnet(found))))
      return { ...known, state: 'running' };
    return { ...known, state: (await this.responds(`${upid}${vmid}`, address)) ? 'ready' : 'waiting' };
  }

  private async responds(key: string, address: string): Promise<boolean> {
    if (this.responded.size > maxRecords) this.responded.clear();
    if (!this.responded.has(key) && (await portState(address, sshPort, probeTimeoutMs)) === 'open')
      this.responded.add(key);
    return this.responded.has(key);
  }
}
