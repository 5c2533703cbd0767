/** Reads the cells of an .xlsx file as Excel displays them. Runs in the sandbox of the import parser; see sheets.ts. */
import type { Cell, CellValue } from 'hucre';
import type { Row } from './row.ts';

export interface WorkbookSheet {
  readonly name: string;
  readonly rows: readonly Row[];
}

/** Excel keeps 15 digits of a number, and replaces the others with zeros. */
const firstRoundedNumber = 1e15;
/** Formats that pad a number or add a prefix to it, such as `00000` and `"S"0000`. */
const identifierFormat = /^(?:"[^"]*"|\\.|[0-])+$/;

/** Returns the sheets that are not hidden, without their blank rows. */
export async function readWorkbook(bytes: Uint8Array): Promise<WorkbookSheet[]> {
  const { formatValue, readXlsx } = await import('hucre');
  const display = (value: CellValue, cell: Cell | undefined): string => {
    if (value instanceof Date) return value.toISOString();
    if (typeof value !== 'number') return String(value ?? '');
    if (value >= firstRoundedNumber) return value.toExponential().toUpperCase();
    const format = cell?.style?.numFmt ?? '';
    return identifierFormat.test(format) ? formatValue(value, format) : String(value);
  };
  const { sheets } = await readXlsx(bytes, {
    readStyles: true,
    sheets: ({ hidden, veryHidden }) => !hidden && !veryHidden,
  });
  return sheets.map(({ name, rows, cells, rowDefs }) => ({
    name,
    rows: rows.flatMap((values, row) =>
      values.every((value) => value === null)
        ? []
        : {
            number: row + 1,
            cells: values.map((value, column) => display(value, cells?.get(`${row},${column}`))),
            isHidden: rowDefs?.get(row)?.hidden === true,
          },
    ),
  }));
}
