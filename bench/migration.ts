/**
 * Benchmarks the fixed cost of a live migration, with an idle guest on shared storage. The baseline is QEMU's `migrate`.
 * transfer/transfer.ts measures the cost per byte.
 *
 * The baseline does what a user would have to do manually. It creates a tap device on the other node, starts a
 * second QEMU with the same command line, and transfers everything over TCP. Only Ryokan's
 * time also includes resuming the guest on the target and removing the source's QEMU and tap device.
 */
import type { LabNode } from '@ryokan/admin/lab/lab-cluster.ts';
import { deadline } from '@ryokan/server/util/deadline.ts';
import type { ApiSession } from '../test/support/node/api-session.ts';
import { sleep } from '../test/support/node/wait.ts';
import { type BenchContext, type Measured, overhead, spread } from './lib/figure.ts';
import { sharedStorage, withLab } from './lib/lab.ts';
import { migrateManually } from './transfer/by-hand.ts';
import { type Bench, migrateByApi, settleMs, vmid, withGuest } from './transfer/guest.ts';

/** Maximum overhead over QEMU's own migration, in ms. The first task runs code that is not compiled yet. */
const maxOverheadMs = 200;
const maxFirstOverheadMs = 400;
/** Maximum downtime of an idle guest. */
const maxDowntimeMs = 50;
/**
 * Pause after which both nodes are idle. A node replaces its used workers after 5 s, or later on a slow CPU. The
 * new spare then loads its code and compacts its heap.
 */
const idleDelay = deadline(10_000, 'cpu');

export const migration = ({ note }: BenchContext): Promise<Measured[]> =>
  withLab(2, async (lab) => {
    const [source, target] = lab.nodes as [LabNode, LabNode];
    const bench = { lab, note, source, target };
    return withGuest(bench, { memoryMib: 512, storage: sharedStorage }, async () => {
      const encrypted = await compare(bench, { rounds: 7, encrypts: true });
      const plain = await compare(bench, { rounds: 5, encrypts: false });
      const afterIdle = await compare(bench, { rounds: 5, encrypts: true, pauseMs: idleDelay.ms() });
      // A node may have a /dev/kvm that does not work.
      const { args } = await lab.captureCommand(bench.source, vmid);
      const hasKvm = args[args.indexOf('-accel') + 1]?.startsWith('kvm') === true;
      return [
        {
          ...onShared(
            'idle guest of 512 MiB on a shared storage / migrate by hand, both encrypted',
            encrypted,
          ),
          row: { id: 'migration', size: '512 MiB', baseline: 'QEMU by hand' },
        },
        onShared('  neither encrypted', plain),
        {
          ...onShared('  encrypted, as the first task of idle nodes', afterIdle, maxFirstOverheadMs),
          row: { id: 'first-migration', baseline: 'QEMU by hand' },
        },
        pauseOf(encrypted.pauses, hasKvm),
      ];
    });
  });

interface Times {
  readonly ours: readonly number[];
  readonly raw: readonly number[];
  /** Guest downtime of each migration in ms, as reported by QEMU. */
  readonly pauses: readonly number[];
}

function onShared(name: string, { ours, raw }: Times, maxMs = maxOverheadMs): Measured {
  return {
    name,
    ...overhead(ours, raw, maxMs),
  };
}

export function pauseOf(pauses: readonly number[], hasKvm: boolean): Measured {
  const pause = spread(pauses);
  return {
    name: hasKvm
      ? 'its pause'
      : 'its pause; without KVM it is paused while its memory is copied, which QEMU does not count',
    unit: 'ms',
    ours: pause,
    ...(hasKvm && { target: { text: `at most ${maxDowntimeMs} ms`, met: pause.median <= maxDowntimeMs } }),
  };
}

interface Series {
  readonly rounds: number;
  readonly encrypts: boolean;
  /** Pause before each of Ryokan's migrations. */
  readonly pauseMs?: number;
}

/** Measures the manual baseline and Ryokan's migration in turns. */
async function compare(bench: Bench, series: Series): Promise<Times> {
  const { rounds, encrypts, pauseMs } = series;
  const { root } = bench.lab;
  await root.call('PUT', '/cluster/options', { migration: encrypts ? 'secure' : 'insecure' });
  const [ours, raw, pauses]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    bench.note(`round ${round + 1} of ${rounds}`);
    await sleep(settleMs);
    raw.push(await migrateManually(bench, encrypts ? 'tls' : 'plain'));
    ours.push(await migrateByApi(bench, { online: 1 }, pauseMs));
    pauses.push(await lastPause(root, bench.target));
  }
  return { ours, raw, pauses };
}

/** Returns the guest downtime in ms from the log of the last migration. */
async function lastPause(admin: ApiSession, source: LabNode): Promise<number> {
  const tasks = `/nodes/${source.name}/tasks`;
  const [last] = await admin.get<{ upid: string }[]>(tasks, { typefilter: 'qmigrate', limit: 1 });
  const log = await admin.get<{ t: string }[]>(`${tasks}/${encodeURIComponent(last?.upid ?? '')}/log`);
  return Number(/paused for (\d+) ms/.exec(log.map(({ t }) => t).join('\n'))?.[1]);
}
