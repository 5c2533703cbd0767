/**
 * A node under constant use whose processes are killed at random. After each kill everybody rests for a moment, and then
 * every acknowledged change has to be there, nothing may be left over and each state has to be right. Two minutes in each run
 * of the tests; `./ryokan test soak` goes on for half an hour. RYOKAN_SOAK_SEED repeats the same decisions,
 * RYOKAN_SOAK_SECONDS sets the length.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import { startNode } from '../../support/node/node.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';
import { Random } from '../fuzz/random.ts';
import { Facts } from './facts.ts';
import { problems } from './invariants.ts';
import { killOne } from './kills.ts';
import { type Activity, consoles, guests, type Place, readers, uploads, users } from './workloads.ts';

const seed = Number(process.env.RYOKAN_SOAK_SEED ?? Math.floor(Date.now() / 86_400_000));
const seconds = Number(process.env.RYOKAN_SOAK_SECONDS ?? 120);

const activities: readonly Activity[] = [
  users,
  guests('qemu', 100),
  guests('qemu', 110),
  guests('lxc', 200),
  consoles,
  uploads,
  readers,
];

let place: Place;

beforeAll(async () => {
  const node = await startNode({ name: 'soak1' });
  place = { node, admin: await node.admin(), facts: new Facts() };
  const folder = join(node.dataDir, 'storage/template/cache');
  await mkdir(folder, { recursive: true });
  await writeBusyboxTemplate(join(folder, 'busybox.tar.gz'));
});
afterAll(async () => {
  const { node, admin } = place;
  for (const { vmid } of await admin.get<{ vmid: number }[]>(`${node.path}/lxc`).catch(() => [])) {
    await admin.run('POST', `${node.path}/lxc/${vmid}/status/stop`).catch(() => {});
  }
  await node.stop();
});

/** Everybody at work until `rest` is called, which resolves when the last one has put down what they were at. */
function work(random: Random): { rest(): Promise<void> } {
  let working = true;
  const workers = activities.map(async (activity) => {
    const own = new Random(random.below(2 ** 31));
    while (working) {
      // While the node is down there is nothing to do; a console may well break off in the middle of a crash.
      const there = await place.admin.get('/version').catch(() => undefined);
      if (there) await activity(place, own).catch(() => {});
      await sleep(there ? 20 : 200);
    }
  });
  return {
    rest: async () => {
      working = false;
      await Promise.all(workers);
    },
  };
}

/** Waits until no task runs. */
async function settle(): Promise<void> {
  const { node, admin } = place;
  let running: string[] = [];
  await waitFor(
    async () => {
      running = await stepsOfTasks().catch((error) => [String(error)]);
      return running.length === 0;
    },
    { timeout: 90, what: () => `the end of all tasks:\n${running.join('\n')}` },
  );

  async function stepsOfTasks() {
    const active = await admin.get<{ upid: string }[]>(`${node.path}/tasks`, { source: 'active' });
    const logs = active.map(({ upid }) =>
      admin.get<{ t: string }[]>(`${node.path}/tasks/${encodeURIComponent(upid)}/log`),
    );
    return (await Promise.all(logs)).map((log, n) => `${active[n]?.upid} ${log.at(-1)?.t}`);
  }
}

test(
  `a node survives ${seconds} s of crashes (seed ${seed})`,
  async () => {
    const random = new Random(seed);
    const end = Date.now() + seconds * 1000;
    let rounds = 0;
    for (; Date.now() < end; rounds++) {
      const crowd = work(random);
      await sleep(1000 + random.below(3000));
      const killed = await killOne(place, random);
      if (killed === 'daemon') await place.node.up();
      await sleep(random.below(500));
      await crowd.rest();
      await settle();
      let wrong: string[] = [];
      await waitFor(
        async () => {
          wrong = await problems(place, killed === 'daemon');
          return wrong.length === 0;
        },
        {
          timeout: 20,
          every: 500,
          what: () =>
            `peace in round ${rounds}, after the end of ${killed}:\n${[...wrong, ...place.facts.log].join('\n')}`,
        },
      );
    }
    // Else the crowd has done nothing but fail.
    const kinds = ['user', 'qemu', 'lxc', 'power', 'snapshot', 'file'];
    for (const kind of kinds) expect(place.facts.acknowledged.get(kind), kind).toBeGreaterThan(rounds / 4);
  },
  (seconds + 240) * 1000,
);
