import { expect, test } from 'vitest';
import { disksDigest } from './stored-disks.ts';

const file = (filename: string, csum: string) => ({
  filename,
  csum,
  size: 512,
  'crypt-mode': 'none' as const,
});

test('the digest of a backup depends only on the indexes of its disks', () => {
  const [first, second] = [file('drive-scsi0.img.fidx', 'aa'), file('drive-scsi1.img.fidx', 'bb')];
  const digest = disksDigest({ files: [first, second] });
  expect(disksDigest({ files: [second, first, file('qemu-server.conf.blob', 'cc')] })).toBe(digest);
  expect(disksDigest({ files: [first, { ...second, csum: 'cc' }] })).not.toBe(digest);
});
