/** Text output of `vzdump missing-disks`. */
import type { Presenter } from './presenter.ts';
import { isRecord, tableStyle } from './render.ts';
import { table } from './table.ts';
import { printable } from './width.ts';

const rowsOf = (value: unknown) => (Array.isArray(value) ? value.filter(isRecord) : []);
const text = (value: unknown): string => printable(String(value ?? '')) || '-';
const columns = ['VMID', 'Name', 'Disks', 'Backup', 'Problem'].map((title) => ({ title }));

export const missingDisksTable: Presenter = (data, { session }) => {
  if (!isRecord(data)) return undefined;
  const warnings = rowsOf(data.warnings).map(({ message }) => `Warning: ${text(message)}\n`);
  const cells = rowsOf(data.guests).map(({ vmid, name, disks, backup, problem }) =>
    [vmid, name, disks, backup, problem].map(text),
  );
  if (cells.length === 0) return [...warnings, 'No guest of this node has a missing disk.\n'].join('');
  return [
    table(columns, cells, { ...tableStyle(session.output), width: undefined }),
    ...warnings,
    '\nTo restore them in this order, run: vzdump restore-missing\n',
  ].join('');
};
