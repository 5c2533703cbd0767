import { expect, test } from 'vitest';
import { textOf } from './errors.ts';

test('explains a write to a read-only file system', () => {
  const error = Object.assign(new Error("EROFS: read-only file system, mkdir '/mnt/usb/dump'"), {
    code: 'EROFS',
    path: '/mnt/usb/dump',
  });
  expect(String(textOf(error))).toMatch(/^cannot write to \/mnt\/usb\/dump: its file system is read-only/);
});
