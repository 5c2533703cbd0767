/** Formats benchmark results for the terminal. */
import type { Figure, Spread } from './figure.ts';

/** Returns the lines of the result table, with a heading per benchmark and a row per figure. */
export function tableOf(figures: readonly Figure[], baseline = 'raw tool'): string[] {
  const titles = ['', 'Ryokan', baseline, 'compared', 'target', ''];
  const rows = figures.map(rowOf);
  const widths = titles.map((title, i) =>
    Math.max(title.length, ...rows.map((row) => [...(row[i] ?? '')].length)),
  );
  const line = (cells: readonly string[]) =>
    `  ${cells.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join('  ')}`.trimEnd();
  const lines = [line(titles)];
  figures.forEach((figure, i) => {
    if (figure.bench !== figures[i - 1]?.bench) lines.push(figure.bench);
    lines.push(line(rows[i] ?? []));
  });
  return lines;
}

function rowOf({ name, unit, ours, raw, comparison, target }: Figure): string[] {
  return [
    name,
    spreadText(ours, unit),
    raw ? spreadText(raw, unit) : '',
    comparison ?? '',
    target?.text ?? '',
    target ? (target.met ? 'ok' : 'missed') : '',
  ];
}

/** Formats a spread as `31 (28–44) ms`. The range is omitted for a single measurement. */
function spreadText({ median, min, max, count }: Spread, unit: string): string {
  const range = count > 1 ? ` (${numberText(min)}–${numberText(max)})` : '';
  return `${numberText(median)}${range} ${unit}`;
}

/** Formats a number with about three significant digits. */
function numberText(value: number): string {
  const size = Math.abs(value);
  return value.toFixed(size >= 100 ? 0 : size >= 10 ? 1 : 2);
}
