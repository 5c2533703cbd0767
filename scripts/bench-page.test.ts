/** Tests the page and the README's figures that `./ryokan bench --publish` writes. All figures here are sample data. */
import { existsSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type Figure, spread } from '../bench/lib/figure.ts';
import { performancePages } from '../bench/page/files.ts';
import { withFigures } from '../bench/page/readme.ts';
import { gapsOf, quantityText, renderPage } from '../bench/page/render.ts';
import { type RowId, rows } from '../bench/page/rows.ts';
import { committedVersion, pendingBenches, resumed, withResult } from '../bench/run/publish.ts';
import { failure, type Run } from '../bench/run/run.ts';
import { selection } from '../bench/run/selection.ts';
import { brokenLinks, translationGaps } from './check/manual.ts';
import { sourceFiles } from './check/structure.ts';
import { inProject } from './checkout.ts';
import { parsePage, readDeveloperPages, readGuideAndReadme } from './manual/pages.ts';

const machine = {
  processor: 'Sample CPU',
  cores: 2,
  memoryMib: 8192,
  isVirtual: true,
  hasKvm: false,
  fileSystem: 'ext4',
  system: 'Debian GNU/Linux 13 (trixie)',
  isNested: true,
  kernel: '6.1.0',
  node: '20.19.2',
  qemu: '10.0.0',
};

function figure(id: RowId, baseline?: string, rawMs?: number): Figure {
  const bench = rows.find((row) => row.id === id)?.bench ?? '';
  const measured = { bench, name: id, unit: 'ms', ours: spread([900, 1500, 2000]) };
  return { ...measured, row: { id, size: '1 GiB', baseline }, ...(rawMs && { raw: spread([rawMs]) }) };
}

const runWith = (figures: readonly Figure[]): Run => ({
  version: '9.9.9+1.gabcdef',
  productTree: 'tree',
  time: '2030-02-03T04:05:06.000Z',
  machine,
  results: Object.keys(selection).map((bench) => ({
    bench,
    seconds: 60,
    figures: figures.filter((own) => own.bench === bench),
    peers: { borgbackup: '1:1.4.0-5' },
  })),
});

const allFigures = rows.map(({ id }) => figure(id));
const without = (id: RowId) => allFigures.filter(({ row }) => row?.id !== id);
const lineWith = (page: string, text: string) => page.split('\n').filter((line) => line.includes(text));

describe('the page', () => {
  it('states the version, date, machine and programs of the run', () => {
    const page = renderPage(runWith(allFigures));
    expect(page).toContain('Ryokan `9.9.9+1.gabcdef` on 2030-02-03');
    expect(page).toContain('A virtual machine with 2 cores (Sample CPU), 8.0 GiB of memory and ext4');
    expect(page).toContain('Node.js 20.19.2, QEMU 10.0.0, borgbackup 1.4.0.');
    expect(page).toContain('The guests were emulated');
    expect(page).not.toMatch(/\| not measured|undefined|NaN/);
  });

  it('names the commit, although the documents of an earlier run are uncommitted', () => {
    expect(committedVersion('9.9.9+1.gabcdef.dirty20300203040506')).toBe('9.9.9+1.gabcdef');
  });

  it('shows a quantity once with all of its baselines, also if one of them has failed', () => {
    const run = runWith([
      ...without('full-backup'),
      figure('full-backup', 'restic'),
      figure('full-backup', 'borg', 3000),
    ]);
    expect(lineWith(renderPage(run), 'backup of a running VM (')).toEqual([
      '| First deduplicated backup of a running VM (1 GiB) | 1.50 s | 0.900–2.00 s (3) | restic: not measured<br>borg: 3.00 s | –<br>0.50 | `backup` |',
    ]);
    expect(gapsOf(run)).toEqual([{ bench: 'backup', what: 'full-backup with restic' }]);
  });

  it('marks only the rows of a failed benchmark as not measured', () => {
    const run = runWith(allFigures);
    const results = run.results.map((result) =>
      result.bench === 'standby' ? { ...result, ...failure('hung') } : result,
    );
    expect(lineWith(renderPage({ ...run, results }), '| not measured')).toEqual([
      expect.stringContaining('`standby`'),
    ]);
  });

  it.each([
    ['ms', 58.14, '58.1 ms'],
    ['ms', 29_640, '29.6 s'],
    ['MB/s', 1334, '1,330 MB/s'],
    ['%', 0.5, '0.500 %'],
  ])('formats %s with three significant digits', (unit, value, text) => {
    expect(quantityText(unit, value)).toBe(text);
  });

  it('keeps all links of the documentation valid, and both READMEs alike', () => {
    const written = performancePages(runWith(allFigures)).map(([path, text]) => parsePage(path, text));
    const others = [...readGuideAndReadme(), ...readDeveloperPages()].filter(
      ({ path }) => !written.some((page) => page.path === path),
    );
    expect(brokenLinks([...written, ...others], (path) => existsSync(inProject(path)))).toEqual([]);
    expect(translationGaps([...written, ...others]).filter((gap) => gap.startsWith('README'))).toEqual([]);
  });

  it('has a selected benchmark for each row, and a row for each selected benchmark', () => {
    expect(new Set(rows.map(({ bench }) => bench))).toEqual(new Set(Object.keys(selection)));
  });

  it('has only rows that a benchmark fills, and only benchmarks that can be run by name', () => {
    const sources = sourceFiles('bench').filter(({ path }) => !/^bench\/(page|run)\//.test(path));
    const isFilled = (id: string) =>
      sources.some(({ text }) => new RegExp(`(id: |row\\()'${id}'`).test(text));
    expect(rows.filter(({ id }) => !isFilled(id))).toEqual([]);
    const main = sources.find(({ path }) => path === 'bench/main.ts')?.text ?? '';
    expect(
      Object.keys(selection).filter((name) => !new RegExp(`^  '?${name}'?[:,]`, 'm').test(main)),
    ).toEqual([]);
  });
});

describe('the README', () => {
  const readme = '# Ryokan\n\n## Speed\n\nOld figures.\n\n## Manual\n\nText.\n';

  it('quotes only what the run has measured, and keeps its other sections', () => {
    const run = runWith([figure('migration'), figure('full-backup')]);
    const text = withFigures(readme, 'en', run);
    expect(text).toMatch(/^# Ryokan\n\n## Speed\n\nOn .*\n\[Performance\].*\n\n## Manual\n\nText\.\n$/);
    expect(text).toContain(
      'On 2 cores without KVM, it takes 1.50 s to live-migrate an idle VM with 1 GiB and 1.50 s to back up 1 GiB with deduplication.',
    );
    expect(withFigures(text, 'en', run)).toBe(text);
  });

  it('keeps only the link if none of its figures was measured', () => {
    expect(withFigures(readme, 'en', runWith([]))).toContain('## Speed\n\n[Performance]');
  });
});

describe('--resume', () => {
  const current = { ...runWith([]), results: [] };

  it('keeps the benchmarks that have filled all of their rows and baselines', () => {
    const figures = without('standby').map((own) =>
      own.row?.id === 's3-backup' ? figure('s3-backup', 'rclone') : own,
    );
    const run = resumed(runWith(figures), current);
    expect(pendingBenches(run, Object.keys(selection))).toEqual(['standby', 's3']);
  });

  it('keeps the rows of a benchmark whose repetition fails, and replaces them if it succeeds', () => {
    const run = runWith([...without('s3-backup'), figure('s3-backup', 'rclone')]);
    expect(withResult(run, { bench: 's3', seconds: 1, ...failure('hung') })).toEqual(run);
    const figures = [figure('s3-backup', 'rclone', 1000), figure('s3-restore')];
    expect(gapsOf(withResult(run, { bench: 's3', seconds: 1, figures }))).toEqual([]);
  });

  it('continues an interrupted publication, but no older or ordinary run', () => {
    const published = runWith(allFigures);
    const saved = { ...published, time: '2030-03-01T00:00:00.000Z', results: published.results.slice(0, 2) };
    for (const earlier of [undefined, published]) expect(resumed(earlier, current, saved)).toBe(saved);
    expect(pendingBenches(saved, Object.keys(selection))).toEqual(Object.keys(selection).slice(2));
    for (const change of [{ time: '2030-01-01T00:00:00.000Z' }, { productTree: undefined }])
      expect(resumed(published, current, { ...saved, ...change })).toBe(published);
  });

  it('refuses to mix the figures of two products or machines', () => {
    const published = runWith(allFigures);
    expect(() => resumed(published, { ...current, productTree: 'other' })).toThrow('has changed');
    expect(() => resumed(published, { ...current, machine: { ...machine, cores: 4 } })).toThrow(
      'has changed',
    );
  });
});
