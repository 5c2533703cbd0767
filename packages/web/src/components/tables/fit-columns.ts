/** Leaves out optional columns of a table that is too narrow, for example in a side column. */
import { type RefObject, useLayoutEffect, useState } from 'react';

interface ColumnSize {
  readonly width?: string;
  readonly wide?: boolean;
  readonly large?: boolean;
}

/** Width in pixels that the columns without a width of their own need together. */
const minSharedWidth = 150;

/** Uses the first value of a width such as `min(9rem, 30vw)`, because the second applies only on phones. */
function pixels(width: string | undefined, tableWidth: number): number {
  const [, number = 0, unit] = /([\d.]+)(px|rem|%)/.exec(width ?? '') ?? [];
  return Number(number) * (unit === '%' ? tableWidth / 100 : unit === 'rem' ? 16 : 1);
}

/** Drops `large` and then `wide` columns, last first, until the rest fits into `tableWidth` pixels. */
export function fitColumns<C extends ColumnSize>(columns: readonly C[], tableWidth: number): readonly C[] {
  const fits = (shown: readonly C[]) =>
    shown.reduce((sum, { width }) => sum + pixels(width, tableWidth), 0) +
      (shown.some(({ width }) => width === undefined) ? minSharedWidth : 0) <=
    tableWidth;
  const optional = [
    ...columns.filter((column) => column.wide && !column.large),
    ...columns.filter((column) => column.large),
  ].filter(({ width }) => width !== undefined);
  let shown = columns;
  while (optional.length > 0 && !fits(shown)) {
    const dropped = optional.pop();
    shown = shown.filter((column) => column !== dropped);
  }
  return shown;
}

/** Returns the columns that fit into the element, less `reserved` pixels for checkboxes and menus. */
export function useFittingColumns<C extends ColumnSize>(
  element: RefObject<HTMLElement | null>,
  columns: readonly C[],
  reserved: number,
): readonly C[] {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const table = element.current;
    if (!table) return;
    setWidth(table.offsetWidth);
    const observer = new ResizeObserver(() => setWidth(table.offsetWidth));
    observer.observe(table);
    return () => observer.disconnect();
  }, [element]);
  return width === 0 ? columns : fitColumns(columns, width - reserved);
}
