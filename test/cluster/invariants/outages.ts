/** The faults that hit all nodes at once. Unless a node itself fails, every guest must keep its process. */
import { vi } from 'vitest';
import { sleep } from '../../support/node/wait.ts';
import { type Fault, type FaultKind, reconnect, slowDisk } from './faults.ts';
import { guests } from './guests.ts';
import type { Host } from './host.ts';
import type { Site } from './site.ts';

/** Time after which the guards have frozen their guests. */
const freezeMs = 12_000;

/** The node of the container on the shared storage has a deadline that outlasts the outages. */
const freezesGuests = (site: Site, host: Host): boolean =>
  !site.guestsOn(host).some(({ type, storage }) => type === 'lxc' && storage === 'shared');

/** Returns the nodes with the most to lose: those with a replicated guest, which is frozen if possible. */
export function outageVictims(site: Site): Host[] {
  const hosts = guests.filter(({ replicas }) => replicas > 0).map((guest) => site.hostOf(guest));
  const freezing = hosts.filter((host) => freezesGuests(site, host));
  return freezing.length > 0 ? freezing : hosts;
}

const setSwitch = ({ hosts }: Site, state: 'up' | 'down') =>
  Promise.all(hosts.filter(({ node }) => node.isOn).map(({ node }) => node.setCable(state)));

const switchOutage = (site: Site, meanwhile: () => unknown): Fault => ({
  durationSeconds: 8,
  sparesGuests: true,
  async inject() {
    await setSwitch(site, 'down');
    await sleep(freezeMs);
    await meanwhile();
  },
  heal: () => setSwitch(site, 'up'),
});

const eventually = (work: () => Promise<unknown>) => vi.waitFor(work, { timeout: 60_000, interval: 1000 });
const secondAddress = (index: number) => `10.99.1.${index + 1}`;

/** The second link exists only during this fault, because the other faults and the steps assume a single link. */
const firstLinkOutage: FaultKind = (victim, site) => ({
  durationSeconds: 20,
  sparesGuests: true,
  isUnnoticed: true,
  async inject() {
    for (const [index, { machine }] of site.hosts.entries())
      await machine.ip('address', 'replace', `${secondAddress(index)}/24`, 'dev', 'vmbr0');
    for (const [index, host] of site.hosts.entries())
      await eventually(() => host.cli('pvecm', 'links', '--link1', secondAddress(index)));
    // Each member publishes its new address to etcd in its next reconciliation.
    await sleep(10_000);
    await Promise.all(site.hosts.map((host) => host.dropTrafficFrom(site.others(host))));
    await eventually(() => victim.cli('pvesh', 'set', '/cluster/options', '--description', `${Date.now()}`));
  },
  async heal() {
    await reconnect(site);
    for (const host of site.hosts) await eventually(() => host.cli('pvecm', 'links', '--delete', 'link1'));
    for (const [index, { machine }] of site.hosts.entries())
      await machine.ip('address', 'delete', `${secondAddress(index)}/24`, 'dev', 'vmbr0');
  },
});

export const outageKinds: Readonly<Record<string, FaultKind>> = {
  'outage of the switch': (_victim, site, random) => switchOutage(site, () => sleep(random.below(20_000))),

  'outage of one of two links': firstLinkOutage,

  'outage with a killed daemon': (victim, site) => switchOutage(site, () => victim.send('SIGKILL', 'daemon')),

  // The watchdog resets the node unless a new guard finds frozen guests to adopt.
  'outage with a killed guard': (victim, site) => ({
    ...switchOutage(site, () => victim.send('SIGKILL', 'guard')),
    sparesGuests: freezesGuests(site, victim),
  }),

  'outage with flapping': (_victim, site, random) =>
    switchOutage(site, async () => {
      for (const state of ['up', 'down', 'up', 'down'] as const) {
        await setSwitch(site, state);
        await sleep(random.below(6000));
      }
    }),

  'outage in one direction': (_victim, site) => ({
    durationSeconds: 20,
    sparesGuests: true,
    inject: () =>
      Promise.all(site.hosts.map((host, index) => host.dropTrafficFrom(site.hosts.slice(index + 1)))),
    heal: () => reconnect(site),
  }),

  'outage of all disks': (_victim, site, random) => {
    const delayMs = random.pick([1500, 10_000]);
    const disks = site.hosts.map((host) => slowDisk(host, delayMs));
    return {
      detail: `${delayMs} ms`,
      durationSeconds: 30,
      sparesGuests: true,
      isUnnoticed: true,
      inject: () => Promise.all(disks.map((disk) => disk.inject())),
      heal: () => Promise.all(disks.map((disk) => disk.heal())),
    };
  },

  'outage of the power with a late boot': (victim, site) => ({
    durationSeconds: 30,
    sparesGuests: true,
    restartsAll: true,
    async inject() {
      await Promise.all(site.hosts.map(({ node }) => node.cutPower()));
      await Promise.all(site.others(victim).map((host) => host.boot()));
    },
    heal: async () => {},
  }),
};
