const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];

interface SizeStyle {
  /** A value of this magnitude is shown in the next unit. */
  readonly nextUnitFrom: number;
  formatNumber(value: number, isBytes: boolean): string;
}

const twoDecimals: SizeStyle = {
  nextUnitFrom: 1024,
  formatNumber: (value, isBytes) => (isBytes ? String(value) : value.toFixed(2)),
};

/** Formats a byte count for display, such as `1.50 GiB`. */
export const readableSize = (bytes: number): string => styledSize(bytes, twoDecimals);

export function styledSize(bytes: number, { nextUnitFrom, formatNumber }: SizeStyle): string {
  let unit = 0;
  while (Math.abs(bytes) / 1024 ** unit >= nextUnitFrom && unit < units.length - 1) unit++;
  return `${formatNumber(bytes / 1024 ** unit, unit === 0)} ${units[unit]}`;
}
