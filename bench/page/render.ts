/** Renders docs/performance.md from the data of one run. */
import type { Figure } from '../lib/figure.ts';
import { type Run, secondsOf } from '../run/run.ts';
import { type Row, rows, sections } from './rows.ts';

export const figuresOf = ({ results }: Run, id: string): Figure[] =>
  results.flatMap(({ figures }) => figures.filter(({ row }) => row?.id === id));

/** Lists the rows and baselines for which the run has no figure. */
export const gapsOf = (run: Run): Array<{ bench: string; what: string }> =>
  rows.flatMap(({ id, bench }) => {
    const figures = figuresOf(run, id);
    if (figures.length === 0) return { bench, what: id };
    return figures.flatMap(({ row, raw }) =>
      row?.baseline && !raw ? { bench, what: `${id} with ${row.baseline}` } : [],
    );
  });

/** Formats values of one unit with three significant digits, as in `1.20–1.35 s`. */
export function quantityText(unit: string, ...values: number[]): string {
  const isSeconds = unit === 'ms' && Math.max(...values) >= 1000;
  const digits = { minimumSignificantDigits: 3, maximumSignificantDigits: 3 };
  const numbers = values.map((value) => (isSeconds ? value / 1000 : value).toLocaleString('en', digits));
  return `${numbers.join('–')} ${isSeconds ? 's' : unit}`;
}

export function renderPage(run: Run): string {
  const lines = [
    '# Performance',
    '',
    '<!-- Generated from generated/performance.json by bench/page/. Do not edit. -->',
    '',
    ...introduction(run),
    ...sections.flatMap(({ title, rows, notes }) => [
      ...['', `## ${title}`, ''],
      '| Work | Ryokan | Range (rounds) | Baseline | Ratio | Benchmark |',
      '|---|--:|--:|---|--:|---|',
      ...rows.map((row) => `| ${cellsOf(row, figuresOf(run, row.id)).join(' | ')} | \`${row.bench}\` |`),
      '',
      ...notes.map((text) => `- ${text}`),
    ]),
  ];
  return `${lines.join('\n')}\n`;
}

function introduction(run: Run): string[] {
  const { processor, cores, memoryMib, fileSystem, system, kernel, node, qemu, hasKvm, isVirtual, isNested } =
    run.machine;
  const peers = new Map(run.results.flatMap((result) => Object.entries(result.peers ?? {})));
  const peerList = [...peers].map(([name, version]) => `${name} ${version.replace(/^\d+:|[-+~].*/g, '')}`);
  return [
    `These figures were measured with Ryokan \`${run.version}\` on ${run.time.slice(0, 10)}, in a run of ${Math.ceil(secondsOf(run) / 60)} minutes.`,
    '`sudo ./ryokan bench --publish` [repeats the run](contributing.md#benchmarks) and writes this page.',
    ...['', '## Machine and method', ''],
    `- ${isVirtual ? 'A virtual machine' : 'A machine'} with ${cores} cores (${processor}), ${(memoryMib / 1024).toFixed(1)} GiB of memory and ${fileSystem}. All nodes, guests and clients shared it.`,
    `- ${system}${isNested ? ", in namespaces on the host's" : ' with'} Linux ${kernel}. Programs: ${[`Node.js ${node}`, `QEMU ${qemu}`, ...peerList].join(', ')}.`,
    hasKvm ? '- The guests used KVM.' : '- **The guests were emulated**, without KVM.',
    '- The baseline does the same work with other tools, and takes turns with Ryokan. The time of a task runs from the API call to its end.',
    "- Each figure is the median of its rounds. The ratio is Ryokan's figure divided by the baseline's, so lower is better, except for throughput.",
  ];
}

function cellsOf({ work }: Row, figures: readonly Figure[]): string[] {
  const [first] = figures;
  if (!first) return [work, 'not measured', '', '', ''];
  const { unit, ours, row } = first;
  const compared = figures.flatMap(({ row, raw }) => (row?.baseline ? { name: row.baseline, raw } : []));
  return [
    row?.size ? `${work} (${row.size})` : work,
    quantityText(unit, ours.median),
    ours.count > 1 ? `${quantityText(unit, ours.min, ours.max)} (${ours.count})` : '(1)',
    compared
      .map(({ name, raw }) => `${name}: ${raw ? quantityText(unit, raw.median) : 'not measured'}`)
      .join('<br>'),
    compared.map(({ raw }) => (raw ? (ours.median / raw.median).toFixed(2) : '–')).join('<br>'),
  ];
}
