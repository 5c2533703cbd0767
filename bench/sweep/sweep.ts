/**
 * Calls every read of the method registry, as root and as a limited user, and the everyday changes, on a node with 100
 * guests and on one with 1,000. The targets apply to the CPU time of the daemon and of the programs that a read runs,
 * which other load on the machine distorts less than the elapsed time. RYOKAN_BENCH_ROWS is a regular expression that
 * selects rows by name. The baseline of a row is the node with 100 guests.
 */
import { readdirSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import { ticksPerSecond } from '@ryokan/server/host/process/procfs.ts';
import { readsOf } from '../../test/support/access/secret-markers.ts';
import { startNode } from '../../test/support/node/node.ts';
import { roundCount } from '../lib/data-path.ts';
import { asRatio, type BenchContext, type Measured, spread } from '../lib/figure.ts';
import { procFile } from '../lib/processes.ts';
import { TaskEnds } from '../lib/task-ends.ts';
import { type Change, everydayChanges } from './changes.ts';
import { type Installation, install } from './installation.ts';

const [usualGuests, largeGuests] = [100, 1000];
const maxReadMs = 200;
const maxGrowth = { read: Number.POSITIVE_INFINITY, list: 12, change: 2 };
/** Garbage collection and the daemon's periodic work add this much to some calls, so no ratio applies below it. */
const noiseMs = 10;
/** A read that takes longer is repeated only once. */
const slowMs = 1000;

interface Sample {
  readonly ms: number;
  readonly cpuMs: number;
}

interface Row {
  readonly kind: keyof typeof maxGrowth;
  /** The first sample includes the filling of caches, and is reported separately. */
  readonly samples: Sample[];
}

const isSelected = (name: string): boolean => new RegExp(process.env.RYOKAN_BENCH_ROWS ?? '').test(name);

export async function sweep({ note }: BenchContext): Promise<Measured[]> {
  const usual = await measureSize(usualGuests, note);
  const large = await measureSize(largeGuests, note);
  const figures = [...large].map(([name, row]) => figureOf(name, row, usual.get(name) ?? row));
  note(`${figures.filter(({ target }) => target?.met).length} of ${figures.length} rows meet their limits`);
  return figures.sort((a, b) => b.ours.median - a.ours.median);
}

function figureOf(name: string, large: Row, usual: Row): Measured {
  const later = ({ samples }: Row, key: keyof Sample) =>
    spread(samples.slice(1).map((sample) => sample[key]));
  const [ours, raw] = [later(large, 'cpuMs'), later(usual, 'cpuMs')];
  const growth = maxGrowth[large.kind];
  const limitMs = Math.min(
    Math.max(growth * raw.median, noiseMs),
    large.kind === 'change' ? Infinity : maxReadMs,
  );
  const text = { read: `${maxReadMs} ms`, list: `${maxReadMs} ms and ×${growth}`, change: `×${growth}` }[
    large.kind
  ];
  const elapsed = `${later(large, 'ms').median.toFixed(0)} ms elapsed, first ${large.samples[0]?.ms.toFixed(0)} ms`;
  return {
    name,
    unit: 'ms',
    ours,
    raw,
    comparison: `${asRatio(ours.median / raw.median)}; ${elapsed}`,
    target: { text: `at most ${text}`, met: Number.isFinite(ours.max) && ours.median <= limitMs },
  };
}

async function measureSize(guests: number, note: BenchContext['note']): Promise<Map<string, Row>> {
  // In its own network namespace, a new read cannot reach other machines.
  const node = await startNode({ name: 'bench', natBridge: true });
  const folder = await mkdtemp('/var/tmp/ryokan-bench-');
  let installation: Installation | undefined;
  try {
    note(`building an installation with ${guests} guests`);
    installation = await install(node, folder, guests);
    const daemon = await node.daemonPid();
    note('reads');
    const reads = await measureReads(installation, daemon, note);
    note('changes');
    return new Map([...reads, ...(await measureChanges(installation, daemon, note))]);
  } finally {
    installation?.root.close();
    installation?.limited.close();
    await node.stop();
    await rm(folder, { recursive: true });
  }
}

async function measureReads(
  { root, admin, limited, values }: Installation,
  daemon: number,
  note: BenchContext['note'],
) {
  const rows = new Map<string, Row>();
  const unanswered: string[] = [];
  for (const { method, requests } of readsOf(values)) {
    if (!isSelected(`root ${method.path}`)) continue;
    const count = rows.size;
    for (const { path, query } of requests)
      for (const [user, session] of Object.entries({
        root: method.allowToken === false ? admin : root,
        limited,
      })) {
        const storage = /\/storage\/(tar|dedup)\b/.exec(path)?.[1];
        const samples: Sample[] = [];
        let status = 0;
        const call = async () => {
          ({ status } = await session.request('GET', path, query));
        };
        do samples.push(await sampleOf(daemon, call));
        while (status === 200 && samples.length <= ((samples.at(-1)?.ms ?? 0) > slowMs ? 1 : roundCount()));
        const kind = method.returns.type === 'array' ? 'list' : 'read';
        if (status === 200)
          rows.set(`${user} ${method.path}${storage ? ` (${storage})` : ''}`, { kind, samples });
      }
    if (rows.size === count) unanswered.push(method.path);
  }
  note(`not measured, because installation.ts lacks their objects: ${unanswered.join(' ')}`);
  return rows;
}

async function measureChanges({ node, root }: Installation, daemon: number, note: BenchContext['note']) {
  const rows = new Map<string, Row>();
  // Polling for the end of a task would add to the daemon's CPU time.
  const ends = await TaskEnds.open(root, node.url);
  const change = async ([, verb, path, params]: Change) => {
    const result = await root.call(verb, path, params);
    if (typeof result === 'string' && result.startsWith('UPID:')) await ends.waitFor(result);
  };
  for (let round = 0; round <= roundCount(); round++)
    for (const request of everydayChanges(node.path, round)) {
      const name = `change: ${request[0]}`;
      if (!isSelected(name)) continue;
      const row = rows.get(name) ?? { kind: 'change', samples: [] };
      rows.set(name, row);
      // A worker that exits would add the CPU time of its whole life to an unrelated change.
      const sample = await sampleOf(daemon, () => change(request), false).catch((error: unknown) => {
        note(`${name} failed: ${messageOf(error)}`);
        return { ms: Infinity, cpuMs: Infinity };
      });
      row.samples.push(sample);
    }
  ends.close();
  return rows;
}

async function sampleOf(daemon: number, work: () => Promise<unknown>, withChildren = true): Promise<Sample> {
  const [cpuBefore, startedAt] = [cpuMsOf(daemon, withChildren), performance.now()];
  await work();
  return { ms: performance.now() - startedAt, cpuMs: cpuMsOf(daemon, withChildren) - cpuBefore };
}

/** The scheduler counts the time of threads in ns. That of exited children is only available in clock ticks. */
function cpuMsOf(pid: number, withChildren: boolean): number {
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => procFile(pid, `task/${id}/schedstat`));
  const [user = 0, system = 0] = withChildren
    ? (procFile(pid, 'stat').split(') ')[1] ?? '').split(' ').slice(13, 15).map(Number)
    : [];
  return threads.reduce(
    (sum, text) => sum + Number(text.split(' ')[0]) / 1e6,
    ((user + system) * 1000) / ticksPerSecond,
  );
}
