import 'uplot/dist/uPlot.min.css';
import { useEffect, useMemo, useRef, useState } from 'react';
import UPlot from 'uplot';
import { useT } from '../../i18n/index.ts';
import { useDark, usePreferences } from '../../util/preferences.ts';
import { type Format, useFormat } from '../../util/use-format.ts';
import { Skeleton } from '../feedback/loading.tsx';

export type PlotUnit = 'percent' | 'bytes' | 'rate' | 'number';
export interface PlotSeries {
  readonly key: string;
  readonly label: string;
}
/** One data point, with `time` in seconds since the epoch and the values keyed by metric name. */
export type Sample = Readonly<Record<string, number | undefined>>;

/** Keep in sync with .ry-plot-box in styles/page.css. */
const height = 140;
/**
 * Colors of the first and second series. Both have a contrast ratio of at least 3:1 against the background.
 */
const strokes = { light: ['#3f6fb0', '#b4620f'], dark: ['#6f9fdc', '#e0a052'] } as const;
const fills = { light: '#3f6fb01c', dark: '#6f9fdc24' } as const;

function formatterFor(unit: PlotUnit, format: Format): (value: number) => string {
  if (unit === 'percent') return format.percent;
  if (unit === 'bytes') return format.bytes;
  return unit === 'rate' ? format.rate : (value) => format.number(value);
}

/**
 * Converts samples to uPlot's column format: an array of timestamps followed by one array per series. Missing
 * values become null.
 */
export function toColumns(samples: readonly Sample[], keys: readonly string[]): UPlot.AlignedData {
  const rows = samples.filter((sample) => typeof sample.time === 'number');
  const columns = keys.map((key) =>
    rows.map((row) => (typeof row[key] === 'number' ? (row[key] as number) : null)),
  );
  return [rows.map((row) => row.time as number), ...columns] as UPlot.AlignedData;
}

interface PlotProps {
  readonly title: string;
  readonly unit: PlotUnit;
  readonly series: readonly PlotSeries[];
}

/** A line chart. Shows a placeholder while loading, and a message if there are fewer than two samples. */
export function Plot(props: PlotProps & { samples: readonly Sample[] | undefined }) {
  const t = useT();
  const { samples } = props;
  if (samples && samples.length > 1) return <Chart {...props} samples={samples} />;
  return (
    <figure className="ry-plot">
      <figcaption>
        <span className="ry-plot-title">{props.title}</span>
      </figcaption>
      <div className="ry-plot-box">
        {samples ? <span className="ry-subtle">{t('plot.none')}</span> : <Skeleton width="100%" />}
      </div>
    </figure>
  );
}

function Chart(props: PlotProps & { samples: readonly Sample[] }) {
  const t = useT();
  const format = useFormat();
  const dark = useDark();
  const { language } = usePreferences();
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const { title, unit, series, samples } = props;
  const keys = series.map((entry) => entry.key).join();
  const data = useMemo(() => toColumns(samples, keys.split(',')), [samples, keys]);
  // Index of the sample under the pointer. If undefined, the newest sample is shown.
  const [at, setAt] = useState<number>();
  const latest = (at === undefined ? undefined : samples[at]) ?? samples[samples.length - 1];
  const formatValue = formatterFor(unit, format);
  const labels = series.map((entry) => entry.label).join();

  // biome-ignore lint/correctness/useExhaustiveDependencies: only these values require a new plot, and setData below handles data changes
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const instance = new UPlot(
      options(element.clientWidth, unit, labels.split(','), format, dark, setAt),
      data,
      element,
    );
    plot.current = instance;
    const resize = new ResizeObserver(() => instance.setSize({ width: element.clientWidth, height }));
    resize.observe(element);
    return () => {
      resize.disconnect();
      instance.destroy();
      plot.current = null;
    };
  }, [unit, labels, dark, language]);
  useEffect(() => plot.current?.setData(data), [data]);

  const palette = strokes[dark ? 'dark' : 'light'];
  const summary = series
    .map(
      (entry) =>
        `${entry.label} ${latest?.[entry.key] === undefined ? '–' : formatValue(latest[entry.key] as number)}`,
    )
    .join(', ');
  return (
    <figure className="ry-plot">
      <figcaption>
        <span className="ry-plot-title">{title}</span>
        {at === undefined || latest?.time === undefined ? null : (
          <span className="ry-subtle">{format.dateTime(latest.time)}</span>
        )}
        {series.map((entry, index) => (
          <span key={entry.key} className="ry-plot-legend">
            <span
              aria-hidden
              className="ry-plot-swatch"
              style={{ background: palette[index % palette.length] }}
            />
            {entry.label}{' '}
            <span className="ry-number">
              {latest?.[entry.key] === undefined ? '–' : formatValue(latest[entry.key] as number)}
            </span>
          </span>
        ))}
      </figcaption>
      <div ref={box} role="img" aria-label={t('plot.describe', { title, summary })} className="ry-plot-box" />
    </figure>
  );
}

/** Tick intervals for the time axis in seconds, from one minute to one month. */
const timeSteps = [
  60, 300, 600, 900, 1800, 3600, 7200, 14400, 21600, 43200, 86400, 172800, 604800, 1209600, 2592000,
];
/**
 * Tick intervals for byte axes: 1, 2, 5 and so on times each binary unit. This gives round labels such as 500
 * MiB.
 */
const binarySteps = Array.from({ length: 6 }, (_, unit) =>
  [1, 2, 5, 10, 20, 50, 100, 200, 500].map((step) => step * 1024 ** unit),
).flat();

/** Formats a tick as the time of day, or as a date if the axis spans more than two days. */
function timeText(value: number, splits: readonly number[], format: Format): string {
  const span = (splits[splits.length - 1] ?? 0) - (splits[0] ?? 0);
  return span > 2 * 86400 ? format.day(value) : format.clock(value);
}

function options(
  width: number,
  unit: PlotUnit,
  labels: readonly string[],
  format: Format,
  dark: boolean,
  onCursor: (index: number | undefined) => void,
): UPlot.Options {
  const palette = strokes[dark ? 'dark' : 'light'];
  const grid = { stroke: dark ? '#ffffff1a' : '#00000014', width: 1 };
  const axis = {
    stroke: dark ? '#b8bbbe' : '#4d5258',
    grid,
    ticks: { show: false },
    font: '11px "Inter Variable", sans-serif',
  };
  const formatValue = formatterFor(unit, format);
  return {
    width,
    height,
    legend: { show: false },
    hooks: { setCursor: [(plot) => onCursor(plot.cursor.idx ?? undefined)] },
    cursor: { drag: { x: false, y: false }, points: { size: 6 } },
    scales: {
      // The time labels are formatted with Intl, in the browser's time zone.
      x: { time: false },
      y: {
        range: (_, __, max) => [
          0,
          unit === 'percent' ? Math.max(0.05, Math.min(1, max * 1.15)) : Math.max(1, max * 1.15),
        ],
      },
    },
    axes: [
      {
        ...axis,
        incrs: timeSteps,
        size: 24,
        space: 70,
        values: (_, splits) => splits.map((value) => timeText(value, splits, format)),
      },
      {
        ...axis,
        size: 66,
        ...(unit === 'bytes' || unit === 'rate' ? { incrs: binarySteps } : {}),
        values: (_, splits) => splits.map((value) => (value === null ? '' : formatValue(value))),
      },
    ],
    series: [
      {},
      ...labels.map((label, index) => ({
        label,
        stroke: palette[index % palette.length] as string,
        width: 1.5,
        points: { show: false },
        ...(index === 0 ? { fill: fills[dark ? 'dark' : 'light'] } : {}),
      })),
    ],
  };
}
