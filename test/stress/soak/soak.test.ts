/**
 * Keeps a node under constant use while killing its processes at random. After each kill, the workloads pause
 * and the test checks that every acknowledged change is present, nothing is left over and every state is
 * correct.
 *
 * The integration suite takes two minutes, and `./ryokan test exploration` runs for half an hour. Set RYOKAN_SOAK_SEED
 * to repeat the same random decisions and RYOKAN_SOAK_SECONDS to set the duration.
 *
 * @module-tag safety
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import { startNode } from '../../support/node/node.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';
import { Random } from '../fuzz/random.ts';
import { Facts } from './facts.ts';
import { findInvariantViolations } from './invariants.ts';
import { killRandomProcess } from './kills.ts';
import { describeStuckTask } from './stuck-task.ts';
import { type Activity, consoles, guests, readers, type SoakContext, uploads, users } from './workloads.ts';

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

let place: SoakContext;

beforeAll(async () => {
  const node = await startNode({ withoutTrash: true, name: 'soak1' });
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

/**
 * Runs all activities until `rest` is called. `rest` resolves once every activity has finished its current
 * operation.
 */
function startActivities(random: Random): { rest(): Promise<void> } {
  let working = true;
  const workers = activities.map(async (activity) => {
    const activityRandom = new Random(random.below(2 ** 31));
    while (working) {
      // Skip the activity while the node is down. Errors are ignored, because a crash can interrupt an
      // operation such as a console session.
      const isUp = await place.admin.get('/version').catch(() => undefined);
      if (isUp) await activity(place, activityRandom).catch(() => {});
      await sleep(isUp ? 20 : 200);
    }
  });
  return {
    rest: async () => {
      working = false;
      await Promise.all(workers);
    },
  };
}

/** Waits until no task is running. */
async function waitForTasks(killed: string): Promise<void> {
  const { node, admin } = place;
  let running: string[] = [];
  await waitFor(
    async () => {
      running = await stepsOfTasks().catch((error) => [String(error)]);
      return running.length === 0;
    },
    { timeout: 90, what: () => `the end of all tasks after the end of ${killed}:\n${details().join('\n')}` },
  );

  function details() {
    const upids = running.flatMap((line) => /^UPID:\S+/.exec(line) ?? []);
    return [...running, ...upids.flatMap((upid) => describeStuckTask(node.dataDir, upid))];
  }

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
      const workload = startActivities(random);
      await sleep(1000 + random.below(3000));
      const killed = await killRandomProcess(place, random);
      if (killed === 'daemon') await place.node.up();
      await sleep(random.below(500));
      await workload.rest();
      await waitForTasks(killed);
      let wrong: string[] = [];
      await waitFor(
        async () => {
          wrong = await findInvariantViolations(place, killed === 'daemon');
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
    // Make sure that enough operations succeeded. Otherwise the test would pass even if they all failed.
    const kinds = ['user', 'qemu', 'lxc', 'power', 'snapshot', 'file'];
    for (const kind of kinds) expect(place.facts.acknowledged.get(kind), kind).toBeGreaterThan(rounds / 4);
  },
  (seconds + 240) * 1000,
);
