import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { GuestLog, guestLogFolder } from './guest-log.ts';

test('uses /var/log/vzdump for the default data directory and a subdirectory for any other', () => {
  expect(guestLogFolder(dataPaths('/var/lib/ryokan'))).toBe('/var/log/vzdump');
  expect(guestLogFolder(dataPaths('/tmp/dev'))).toBe('/tmp/dev/log/vzdump');
});

test('replaces the log on each backup and ignores write errors', async () => {
  const folder = await mkdtemp('/tmp/ryokan-guest-log-');
  try {
    for (const word of ['first', 'second']) {
      const log = new GuestLog(folder, 'qemu', 100);
      log.line('INFO', word);
      log.line('ERROR', 'and last');
      const written = await readFile(join(folder, 'qemu-100.log'), 'utf8');
      expect(written).toMatch(
        new RegExp(`^\\d{4}-\\d\\d-\\d\\d \\d\\d:\\d\\d:\\d\\d INFO: ${word}\n.* ERROR: and last\n$`),
      );
      expect(log.text).toBe(written);
    }
  } finally {
    await rm(folder, { recursive: true });
  }
  const lost = new GuestLog('/dev/null/nowhere', 'lxc', 101);
  lost.line('INFO', 'kept');
  expect(lost.text).toContain('kept');
});
