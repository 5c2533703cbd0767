import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { restoreConfigCommand } from './restore-config.ts';

test.each(['missing.db', '.'])('points to the list of backups if the argument is %s', async (name) => {
  const data = mkdtempSync(join(tmpdir(), 'ryokan-restore-config-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  await expect(restoreConfigCommand(['--data', data, join(data, name)])).rejects.toThrow(
    'restore-config --list',
  );
});
