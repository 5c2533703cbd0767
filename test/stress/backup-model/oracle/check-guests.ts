/** Compares the guests and the detached volumes with the model, and then records their new state in it. */
import type { GuestChange } from '../action.ts';
import {
  type Content,
  diskKeys,
  type Guest,
  type GuestData,
  type GuestType,
  type Model,
  mountPaths,
} from '../model.ts';
import type { NodeClient } from '../node-client.ts';
import { contentDifferences, volumeDifferences } from './tools.ts';
import type { Volumes } from './volumes.ts';

export class GuestChecker {
  constructor(
    private readonly model: Model,
    private readonly client: NodeClient,
    private readonly volumes: Volumes,
  ) {}

  /** Returns the violations. `change` describes the action that has just ended. */
  async check(change: GuestChange | undefined, hasSucceeded: boolean): Promise<string[]> {
    const { guests, detached } = this.model;
    const found = await this.readGuests();
    const problems: string[] = [];
    for (const vmid of new Set([...guests.keys(), ...found.keys(), ...(change ? [change.vmid] : [])]))
      problems.push(
        ...this.checkGuest(vmid, found.get(vmid), change?.vmid === vmid ? change : undefined, hasSucceeded),
      );
    for (const [volid, { type, content }] of detached) {
      const actual = await this.volumes.read(type, volid).catch((error: unknown) => String(error));
      if (typeof actual === 'string') problems.push(`the detached volume ${volid} is lost: ${actual}`);
      else problems.push(...contentDifferences(`detached volume ${volid}`, content, actual));
    }
    return problems;
  }

  private checkGuest(
    vmid: number,
    found: Guest | undefined,
    change: GuestChange | undefined,
    hasSucceeded: boolean,
  ): string[] {
    const { guests, detached, usedUids, usedVmids } = this.model;
    const before = guests.get(vmid);
    const unmet = change && [
      ...differences(vmid, change.expected(found), found),
      ...((found && change.settings?.(found)) ?? []),
    ];
    const applied = unmet?.length === 0 ? change : undefined;
    if (!applied) {
      if (unmet && hasSucceeded) return unmet;
      const changed = differences(vmid, before, found);
      if (changed.length > 0)
        return [...changed, ...(unmet ?? []).map((line) => `if it took effect: ${line}`)];
    }
    const problems: string[] = [];
    if (
      found &&
      (applied?.uid === 'new' ? usedUids.has(found.uid) : !applied?.uid && found.uid !== before?.uid)
    )
      problems.push(`guest ${vmid} has the wrong uid '${found.uid}'`);
    const attached = Object.values(found?.volids ?? {});
    for (const volid of attached)
      if (detached.delete(volid) && !applied?.reattaches)
        problems.push(`the detached volume ${volid} was reused for guest ${vmid}`);
    const isInSnapshot = (volid: string) =>
      applied?.leavesToSnapshots && found?.snapshots.size && !Object.values(found.config).includes(volid);
    if (before) {
      for (const [key, volid] of Object.entries(before.volids))
        if (!attached.includes(volid) && !isInSnapshot(volid))
          detached.set(volid, { type: before.type, content: before.contents[key] as Content });
    }
    for (const volid of applied?.deletes ?? []) detached.delete(volid);
    if (found) {
      for (const [volid, content] of applied?.detaches?.(found) ?? [])
        detached.set(volid, { type: found.type, content });
      const { snapshots } = (applied?.expected(found) ?? before) as GuestData;
      guests.set(vmid, { ...found, snapshots });
      usedUids.add(found.uid);
      usedVmids.add(vmid);
    } else guests.delete(vmid);
    return problems;
  }

  private async readGuests(): Promise<Map<number, Guest>> {
    const guests = new Map<number, Guest>();
    for (const type of ['qemu', 'lxc'] as const) {
      const listed = await this.client.get<{ vmid: number }[]>(type);
      for (const { vmid } of listed) guests.set(vmid, await this.readGuest(type, vmid));
    }
    return guests;
  }

  /** The contents of snapshots are not read. They are checked by rolling back. */
  private async readGuest(type: GuestType, vmid: number): Promise<Guest> {
    const path = `${type}/${vmid}`;
    const [config, listed, firewallRules, { pid }] = await Promise.all([
      this.client.get<Record<string, string>>(`${path}/config`),
      this.client.get<{ name: string }[]>(`${path}/snapshot`),
      this.client.get<unknown[]>(`${path}/firewall/rules`),
      // The status in the list of guests can lag behind.
      this.client.get<{ pid?: number }>(`${path}/status/current`),
    ]);
    const keys = [...diskKeys, ...Object.keys(mountPaths)].filter((key) => key in config);
    const volids = Object.fromEntries(keys.map((key) => [key, config[key]?.split(',')[0] ?? '']));
    const contents: Record<string, Content> = {};
    for (const key of keys) contents[key] = await this.volumes.readAttached({ type, volids, pid }, key);
    const snapshots = new Map(listed.filter(({ name }) => name !== 'current').map(({ name }) => [name, {}]));
    const uid = /(?:^|,)uid=(\w+)/.exec(config.meta ?? '')?.[1] ?? '';
    return { vmid, type, uid, volids, config, firewallRules, pid, contents, snapshots };
  }
}

function differences(vmid: number, expected: GuestData | undefined, found: GuestData | undefined): string[] {
  if (!expected || !found)
    return expected === found ? [] : [`guest ${vmid} ${found ? 'should not exist' : 'is missing'}`];
  const [wanted, actual] = [expected, found].map(({ snapshots }) => [...snapshots.keys()].sort().join());
  return [
    ...volumeDifferences(`guest ${vmid}`, expected.contents, found.contents),
    ...(wanted === actual ? [] : [`guest ${vmid} has the snapshots [${actual}] instead of [${wanted}]`]),
  ];
}
