/** Text output of `pvenode updates cleanable`. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import type { Presenter } from './presenter.ts';
import { isRecord, tableStyle } from './render.ts';
import { table } from './table.ts';
import { printable } from './width.ts';

const columns = ['Item', 'Size', 'Cleanup'].map((title) => ({ title }));

export const cleanableList: Presenter = (data, { session }) => {
  if (!isRecord(data) || !Array.isArray(data.kernels)) return undefined;
  const kernels = data.kernels
    .filter(isRecord)
    .map(({ release, size, keep }) =>
      [`kernel ${release}`, readableSize(Number(size)), keep ? `keep (${keep})` : 'remove'].map((text) =>
        printable(text),
      ),
    );
  const cells = [...kernels, ['downloaded packages', readableSize(Number(data.downloads)), 'remove']];
  const free =
    typeof data['boot-free'] === 'number' ? `Free space in /boot: ${readableSize(data['boot-free'])}\n` : '';
  return table(columns, cells, tableStyle(session.output)) + free;
};
