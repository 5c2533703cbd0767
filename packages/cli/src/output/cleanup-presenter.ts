/** Text output of `pvenode updates cleanable`. */
import type { Presenter } from './presenter.ts';
import { bytes, isRecord, tableStyle } from './render.ts';
import { table } from './table.ts';
import { printable } from './width.ts';

const columns = ['Item', 'Size', 'Cleanup'].map((title) => ({ title }));

export const cleanableList: Presenter = (data, { session }) => {
  if (!isRecord(data) || !Array.isArray(data.kernels)) return undefined;
  const kernels = data.kernels
    .filter(isRecord)
    .map(({ release, size, keep }) =>
      [`kernel ${release}`, bytes(Number(size)), keep ? `keep (${keep})` : 'remove'].map((text) =>
        printable(text),
      ),
    );
  const cells = [...kernels, ['downloaded packages', bytes(Number(data.downloads)), 'remove']];
  const free =
    typeof data['boot-free'] === 'number' ? `Free space in /boot: ${bytes(data['boot-free'])}\n` : '';
  return table(columns, cells, tableStyle(session.output)) + free;
};
