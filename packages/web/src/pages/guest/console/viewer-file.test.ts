import { expect, it } from 'vitest';
import { hasSpice, viewerFile } from './viewer-file.ts';

it('viewerFile escapes newlines to keep each value on one line', () => {
  expect(viewerFile({ type: 'spice', 'tls-port': 61000, ca: '-----BEGIN\nabc\n' })).toBe(
    '[virt-viewer]\ntype=spice\ntls-port=61000\nca=-----BEGIN\\nabc\\n\n',
  );
});

it('hasSpice is true only for QXL displays', () => {
  expect(['qxl', 'qxl2,memory=64', 'type=qxl', 'std', 'virtio', undefined].map(hasSpice)).toEqual([
    true,
    true,
    true,
    false,
    false,
    false,
  ]);
});
