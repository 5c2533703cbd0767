/** The faults during which an administrator acts. Each is played without a step, and chooses its own victim. */
import { vi } from 'vitest';
import type { Random } from '../../stress/fuzz/random.ts';
import { signal } from '../../support/node/signal.ts';
import { sleep } from '../../support/node/wait.ts';
import { cutOff, type Fault, reconnect } from './faults.ts';
import { type GuestPlan, guests, serviceOf } from './guests.ts';
import type { Host } from './host.ts';
import type { Site } from './site.ts';

interface Scene {
  readonly site: Site;
  readonly random: Random;
  /** The guest that the administrator is concerned with, its node, and the node at which the administrator works. */
  readonly guest: GuestPlan;
  readonly victim: Host;
  readonly other: Host;
}

interface Intervention {
  /** Selects among the HA guests. */
  readonly suits?: (guest: GuestPlan) => boolean;
  fault(scene: Scene): Fault;
}

/** Commands fail for a few seconds if the victim was the leader of etcd. */
const eventually = (work: () => unknown) => vi.waitFor(work, { timeout: 60_000, interval: 1000 });

/** Cuts the victim off, and acts at any time from before the freeze until after the fence. */
const partitionWith = ({ site, random, victim }: Scene, act: () => Promise<unknown>): Fault => ({
  durationSeconds: random.below(12),
  async inject() {
    await cutOff(victim, site);
    await sleep(random.below(18_000));
    await eventually(act);
  },
  heal: () => reconnect(site),
});

export const interventionKinds: Readonly<Record<string, Intervention>> = {
  'intervention after a dead disk': {
    suits: ({ type }) => type === 'qemu',
    fault: ({ site, guest, victim, other }) => ({
      durationSeconds: 0,
      mustFailOver: true,
      async inject() {
        const { observer } = site;
        const survivors = site.guestsOn(victim).filter((one) => one !== guest);
        const processes = () => survivors.map((one) => observer.instancesOf(one)[0]?.pid).join();
        const before = processes();
        await victim.disk.kill();
        for (const { pid } of observer.instancesOf(guest)) signal(pid, 'SIGKILL');
        await eventually(() => {
          if (!observer.instancesOf(guest).some(({ node }) => node !== victim.name))
            throw new Error(`invariant 3: guest ${guest.vmid} did not leave the node with the dead disk`);
        });
        if (processes() !== before)
          throw new Error('invariant 5: a guest that survived the disk was stopped');
        await other.cli('ha-manager', 'fence', victim.name);
      },
      heal: () => victim.disk.repair(),
    }),
  },

  'intervention with a fence': {
    fault: ({ victim, other }) => ({
      durationSeconds: 0,
      mustFailOver: true,
      inject: () => other.cli('ha-manager', 'fence', victim.name),
      heal: () => victim.node.cutPower(),
    }),
  },

  'intervention with a moved config': {
    suits: ({ storage }) => storage === 'shared',
    fault: (scene) => partitionWith(scene, () => scene.other.takeConfig(scene.guest, scene.victim)),
  },

  'intervention with a stop': {
    fault(scene) {
      const { site, guest, other } = scene;
      const request = (state: string) => other.cli('ha-manager', 'set', serviceOf(guest), '--state', state);
      return {
        ...partitionWith(scene, async () => {
          await request('stopped');
          await other.cli('ha-manager', 'crm-command', 'stop', serviceOf(guest), '0');
        }),
        async heal() {
          await reconnect(site);
          await eventually(() => {
            if (site.observer.instancesOf(guest).length > 0)
              throw new Error(`invariant 4: guest ${guest.vmid} was not stopped`);
          });
          await eventually(() => request('started'));
        },
      };
    },
  },

  'intervention with recover-now': {
    suits: ({ replicas }) => replicas > 0,
    fault: ({ site, random, victim, other }) => ({
      durationSeconds: 0,
      mustFailOver: true,
      async inject() {
        await site.setHaOptions({ replicaWait: 600 });
        await cutOff(victim, site);
        await sleep(15_000 + random.below(10_000));
        await eventually(() => other.cli('ha-manager', 'recover-now'));
      },
      async heal() {
        await site.setHaOptions({}, other);
        await reconnect(site);
      },
    }),
  },
};

export function stage({ suits = () => true, fault }: Intervention, site: Site, random: Random) {
  const guest = random.pick(guests.filter((one) => one.isHa && suits(one)));
  const victim = site.hostOf(guest);
  const other = random.pick(site.others(victim));
  return { guest, victim, fault: fault({ site, random, guest, victim, other }) };
}
