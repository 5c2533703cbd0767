/** Formats numbers, sizes, durations and times in the UI language, using `Intl`. */
import { styledSize } from '@ryokan/api/display/readable-size.ts';

const numberFormats = new Map<string, Intl.NumberFormat>();

function numberFormat(language: string, options: Intl.NumberFormatOptions): Intl.NumberFormat {
  const key = `${language}${JSON.stringify(options)}`;
  let format = numberFormats.get(key);
  if (!format) {
    format = new Intl.NumberFormat(language, options);
    numberFormats.set(key, format);
  }
  return format;
}

/**
 * Formats bytes with a binary unit and about three significant digits, as in `1.5 GiB`, `512 MiB` or `0 B`.
 */
export function formatBytes(bytes: number, language: string): string {
  return styledSize(bytes, {
    // A value that rounds to four digits uses the next unit. Otherwise 1023.9 KiB would be printed as 1,024 KiB.
    nextUnitFrom: 999.5,
    formatNumber: (value, isBytes) =>
      formatNumber(value, language, isBytes || value >= 100 ? 0 : value >= 10 ? 1 : 2),
  });
}

export function formatRate(bytesPerSecond: number, language: string): string {
  return `${formatBytes(bytesPerSecond, language)}/s`;
}

/** Formats a fraction from 0 to 1 as a percentage, with one decimal place below 10%. */
export function formatPercent(share: number, language: string): string {
  const digits = share > 0 && share < 0.0995 ? 1 : 0;
  return numberFormat(language, { style: 'percent', maximumFractionDigits: digits }).format(share);
}

export function formatNumber(value: number, language: string, digits = 2): string {
  return numberFormat(language, { maximumFractionDigits: digits }).format(value);
}

/**
 * Formats a duration in seconds using its two largest units, as in `3d 4h`. The unit abbreviations are
 * localized.
 */
export function formatDuration(seconds: number, language: string): string {
  const parts: [number, Intl.NumberFormatOptions['unit']][] = [
    [Math.floor(seconds / 86400), 'day'],
    [Math.floor(seconds / 3600) % 24, 'hour'],
    [Math.floor(seconds / 60) % 60, 'minute'],
    [Math.floor(seconds) % 60, 'second'],
  ];
  // The narrow style uses Latin letters even in Japanese. The short style is just as compact there and is
  // easier to read.
  const unitDisplay = language === 'ja' ? 'short' : 'narrow';
  const first = parts.findIndex(([amount]) => amount > 0);
  const shown = first < 0 ? parts.slice(-1) : parts.slice(first, first + 2);
  return shown
    .filter(([amount], index) => amount > 0 || index === 0)
    .map(([amount, unit]) =>
      numberFormat(language, { style: 'unit', unit: unit as string, unitDisplay }).format(amount),
    )
    .join(' ');
}

/** Formats a Unix time in seconds as date and time. */
export function formatDateTime(epoch: number, language: string): string {
  return new Intl.DateTimeFormat(language, { dateStyle: 'medium', timeStyle: 'medium' }).format(epoch * 1000);
}

/** Formats a Unix time in seconds as hours and minutes. */
export function formatClock(epoch: number, language: string): string {
  return new Intl.DateTimeFormat(language, { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' }).format(
    epoch * 1000,
  );
}

/** Formats a Unix time in seconds as month and day. */
export function formatDay(epoch: number, language: string): string {
  return new Intl.DateTimeFormat(language, { month: 'short', day: 'numeric' }).format(epoch * 1000);
}

/** Formats `epoch` relative to `now`, in the past or the future. Both are Unix times in seconds. */
export function formatRelative(epoch: number, now: number, language: string): string {
  const format = new Intl.RelativeTimeFormat(language, { numeric: 'auto', style: 'short' });
  const difference = epoch - now;
  const size = Math.abs(difference);
  if (size < 10) return format.format(0, 'second');
  if (size < 60) return format.format(Math.round(difference / 10) * 10, 'second');
  if (size < 3600) return format.format(Math.round(difference / 60), 'minute');
  if (size < 86400) return format.format(Math.round(difference / 3600), 'hour');
  if (size < 86400 * 60) return format.format(Math.round(difference / 86400), 'day');
  return format.format(Math.round(difference / (86400 * 30)), 'month');
}

/**
 * Parses a size in config file syntax (`32G`, `512M`, `100`) into bytes. Returns undefined if the text is
 * invalid.
 */
export function parseSize(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?)([KMGT]?)$/.exec(text.trim());
  if (!match) return undefined;
  return Number(match[1]) * 1024 ** ['', 'K', 'M', 'G', 'T'].indexOf(match[2] as string);
}
