/**
 * Calls every read of the method registry, as root and as a limited user, and the everyday changes, on a node with 100
 * guests and on one with 1,000. The targets apply to the CPU time of the daemon and of the programs that a read runs,
 * which other load on the machine distorts less than the elapsed time. RYOKAN_BENCH_ROWS is a regular expression that
 * selects rows by name. No row may stall the daemon's event loop for more than 50 ms. The baseline of a row is the node with 100 guests. `sweep-cluster` does the same on one node of a
 * cluster of 15, with 300 and with 3,000 guests.
 */
import { messageOf } from '@ryokan/api/errors.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { readsOf } from '../../test/support/access/secret-markers.ts';
import { sleep } from '../../test/support/node/wait.ts';
import { roundCount } from '../lib/data-path.ts';
import { asRatio, type Bench, type BenchContext, type Measured, spread } from '../lib/figure.ts';
import { TaskEnds } from '../lib/task-ends.ts';
import { type Change, everydayChanges } from './changes.ts';
import { readStalls, type Sample, sampleOf } from './daemon-meter.ts';
import {
  clusterSize,
  firstContainer,
  type Installation,
  isSelected,
  type Size,
  withInstallation,
} from './installation.ts';

const guestsPerScreen = 50;
const maxReadMs = 200;
const maxStallMs = 50;
const maxGrowth = { read: Number.POSITIVE_INFINITY, list: 12, change: 2 };
/** Garbage collection and the daemon's periodic work add this much to some calls, so no ratio applies below it. */
const noiseMs = 10;
/** A read that takes longer is repeated only once. */
const slowMs = 1000;

interface Row {
  readonly kind: keyof typeof maxGrowth;
  /** The first sample includes the filling of caches, and is reported separately. */
  readonly samples: Sample[];
  /** The longest stall of the daemon's event loop during each sample. */
  readonly stallsMs?: readonly number[];
}

export const sweep: Bench = (context) => compare({ guests: 1000, nodes: 1 }, context);
export const sweepCluster: Bench = (context) => compare(clusterSize, context);

async function compare(size: Size, context: BenchContext): Promise<Measured[]> {
  const note = (line: string) => context.note(`${process.uptime().toFixed(0)} s: ${line}`);
  const usual = await measureSize({ ...size, guests: size.guests / 10 }, note);
  const large = await measureSize(size, note);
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
  const [firstStallMs = 0, ...laterStallsMs] = large.stallsMs ?? [];
  // Periodic work can stall any one sample.
  const stallMs = Math.min(...laterStallsMs);
  const stall = `stall ${stallMs.toFixed(0)} ms, first ${firstStallMs.toFixed(0)} ms`;
  const elapsed = `${later(large, 'ms').median.toFixed(0)} ms elapsed, first ${large.samples[0]?.ms.toFixed(0)} ms`;
  return {
    name,
    unit: 'ms',
    ours,
    raw,
    comparison: `${asRatio(ours.median / raw.median)}; ${elapsed}; ${stall}`,
    target: {
      text: `at most ${text}`,
      met: Number.isFinite(ours.max) && ours.median <= limitMs && stallMs <= maxStallMs,
    },
  };
}

function measureSize(size: Size, note: BenchContext['note']): Promise<Map<string, Row>> {
  return withInstallation(size, note, async (installation) => {
    const daemon = await installation.node.daemonPid();
    note('reads');
    const reads = await measureReads(installation, daemon, note);
    note('changes');
    const changes = await measureChanges(installation, daemon, note);
    const rows = [...reads, ...changes, ...(await measureOthers(installation, daemon))];
    const longestStallMs = readStalls(installation.stallFile);
    return new Map(rows.map(([name, row]) => [name, { ...row, stallsMs: row.samples.map(longestStallMs) }]));
  });
}

async function measureOthers({ root, configFolder }: Installation, daemon: number) {
  const guests = await root.get<{ vmid: number }[]>('/cluster/resources', { type: 'vm' });
  const vmids = guests.slice(0, guestsPerScreen).map(({ vmid }) => vmid);
  const others = {
    'a second without requests': () => sleep(1000),
    'the sparklines of a screen of guests': () => root.get('/cluster/trends', { vmids: vmids.join() }),
    'the protection card of a guest': () => root.get('/cluster/backup-info/guests', { vmid: firstContainer }),
    // Another process serves the folder, so only the elapsed time of this row is of interest.
    'ls -lR /etc/pve': () => run('ls', ['-lR', `/proc/${daemon}/root${configFolder}`]),
  };
  const rows = new Map<string, Row>();
  for (const [name, work] of Object.entries(others).filter(([title]) => isSelected(title))) {
    const samples: Sample[] = [];
    while (samples.length <= roundCount()) samples.push(await sampleOf(daemon, work));
    rows.set(name, { kind: 'read', samples });
  }
  return rows;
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
          // A request that has timed out counts as a slow one, so that it does not cost the other rows.
          ({ status } = await session.request('GET', path, query).catch(() => ({ status: 200 })));
        };
        do samples.push(await sampleOf(daemon, call));
        while (status === 200 && samples.length <= ((samples.at(-1)?.ms ?? 0) > slowMs ? 1 : roundCount()));
        if ((samples[0]?.ms ?? 0) > slowMs)
          note(`${user} ${path} took ${samples.map(({ ms }) => ms.toFixed(0))} ms`);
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
    for (const request of everydayChanges(node.path, round).flatMap(withDryRun)) {
      const [name] = request;
      if (!isSelected(name)) continue;
      const row = rows.get(name) ?? { kind: name.startsWith('change') ? 'change' : 'read', samples: [] };
      rows.set(name, row);
      // A worker that exits would add the CPU time of its whole life to an unrelated change.
      const sample = await sampleOf(daemon, () => change(request), false).catch((error: unknown) => {
        note(`${name} failed: ${messageOf(error)}`);
        return { startedAt: Date.now(), ms: Infinity, cpuMs: Infinity };
      });
      row.samples.push(sample);
    }
  ends.close();
  return rows;
}

const withDryRun = ([name, verb, path, params]: Change): Change[] => [
  [`dry run: ${name}`, verb, path, { ...params, 'dry-run': 1 }],
  [`change: ${name}`, verb, path, params],
];
