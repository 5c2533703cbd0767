/** Text output of `pvesm reclaimable`, `pvesm adoptable` and `pvesm adopt-backups`. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { Presenter } from './presenter.ts';
import { isRecord, tableStyle } from './render.ts';
import { table } from './table.ts';
import { printable } from './width.ts';

const rowsOf = (value: unknown) => (Array.isArray(value) ? value.filter(isRecord) : []);
const text = (value: unknown): string => printable(String(value ?? '-'));
const columns = ['Kind', 'Node', 'VMID', 'Name', 'Size', 'Reason'].map((title) => ({ title }));

const size = (used: unknown): string => (typeof used === 'number' ? readableSize(used) : '-');

function unknownList(rows: Record<string, unknown>[], style: Parameters<typeof table>[2]): string {
  if (rows.length === 0) return '';
  const cells = rows.map(({ node, name, used, reason, time, 'last-write': written = time }) => [
    ...[node, name].map(text),
    size(used),
    typeof written === 'number' ? new Date(written * 1000).toLocaleString('sv-SE') : 'not recorded',
    text(reason),
  ]);
  return [
    '\nOf unknown origin. Another host may need these:\n',
    table(
      ['Node', 'Name', 'Size', 'Last write', 'Note'].map((title) => ({ title })),
      cells,
      style,
    ),
    '\nAfter checking every host that uses the storage, remove one with: pvesm reclaim STORAGE NAME --unknown-origin 1\n',
  ].join('');
}

export const reclaimableList: Presenter = (data, { session }) => {
  if (!isRecord(data)) return undefined;
  const items = rowsOf(data.items);
  const unchecked = rowsOf(data.unchecked)
    .map(
      ({ node, name, reason }) =>
        `Not checked: ${name ? `${text(name)} on ` : ''}${text(node)}: ${text(reason)}\n`,
    )
    .join('');
  const unknown = rowsOf(data.unknown);
  const style = { ...tableStyle(session.output), width: undefined };
  const adoptions = new Set(
    [...items, ...unknown]
      .filter(({ adoptable }) => adoptable)
      .map(
        ({ storage, vmid, node }) =>
          `To preview an adoption, run on ${text(node)}: pvesm adoptable ${text(storage)} ${text(vmid)}\n`,
      ),
  );
  const rest = [unknownList(unknown, style), ...adoptions, unchecked].join('');
  if (items.length === 0) return `${unchecked ? '' : 'Nothing to reclaim.\n'}${rest}`;
  const cells = items.map(({ kind, node, vmid, name, used, reason, last }) => [
    ...[kind, node, vmid, name].map(text),
    size(used),
    `${last ? 'LAST BACKUP of its guest on this storage. ' : ''}${text(reason)}`,
  ]);
  const total = items.reduce((sum, { used }) => sum + Number(used ?? 0), 0);
  return [
    table(columns, cells, style),
    `\nThe disks and backups take up to ${readableSize(total)}. To remove one, run on its node: pvesm reclaim STORAGE NAME\n`,
    items.some(({ kind }) => kind === 'snapshot')
      ? 'To remove a snapshot: qm delsnapshot VMID NAME, or pct delsnapshot VMID NAME\n'
      : '',
    rest,
  ].join('');
};

export const adoptionList =
  (verb: string): Presenter =>
  (data) =>
    isRecord(data) && Array.isArray(data.backups)
      ? rowsOf(data.backups)
          .map(({ volid, mark }) => `${verb} '${text(volid)}', which the next prune ${text(mark)}s\n`)
          .join('')
      : undefined;
