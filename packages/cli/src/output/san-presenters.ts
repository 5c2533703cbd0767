/** Text output of `pvesm san`. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { Presenter } from './presenter.ts';
import { cell, isRecord } from './render.ts';
import { table } from './table.ts';

type Row = Record<string, unknown>;

const rowsOf = (value: unknown): Row[] => (Array.isArray(value) ? value.filter(isRecord) : []);

const byNode = (value: unknown): Row[] =>
  Object.entries(isRecord(value) ? value : {}).map(([node, row]) => ({
    node,
    ...(isRecord(row) ? row : {}),
  }));

/** Omits empty columns. Cells are never wrapped, because users copy the names from them. */
function listing(rows: readonly Row[], keys: readonly string[]): string[] {
  const shown = keys.filter((key) => rows.some((row) => row[key] !== undefined));
  const cells = rows.map((row) =>
    shown.map((key) =>
      key === 'size' && row.size ? readableSize(Number(row.size)) : cell(row[key], undefined, false),
    ),
  );
  const columns = shown.map((title) => ({ title }));
  return rows.length > 0 ? [table(columns, cells, { border: false, header: true, unicode: false })] : [];
}

export const sanStatus: Presenter = (data) => {
  if (!isRecord(data)) return undefined;
  const luns = rowsOf(data.luns).flatMap((lun) => byNode(lun.nodes).map((row) => ({ ...lun, ...row })));
  return [
    ...listing(byNode(data.nodes), [
      'node',
      'state',
      'iscsi-initiator-name',
      'nvme-host-nqn',
      'error',
      'apply-error',
    ]),
    ...listing(luns, ['wwid', 'used-by-storage', 'size', 'node', 'state', 'paths-active', 'paths-expected']),
  ].join('\n');
};

export const sanProbe: Presenter = (data) => {
  if (!isRecord(data)) return undefined;
  const users = ['used-by-storage', 'used-by-guest', 'used-by-process'];
  const [luns = 'This node sees no LUNs.\n'] = listing(rowsOf(data.luns), [
    'wwid',
    'size',
    'paths-active',
    'usage',
    'detail',
    ...users,
  ]);
  return [
    ...listing(rowsOf(data.targets), ['transport', 'target', 'portals']),
    data.luns === undefined ? 'Add --target to list the LUNs of one target.\n' : luns,
  ].join('\n');
};
