import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../host/log.ts';
import { showConfigFiles } from './config-files-process.ts';

test.skipIf(!existsSync('/dev/fuse'))(
  'waits until the config files are there',
  { timeout: 60_000 },
  async () => {
    const data = mkdtempSync(join(tmpdir(), 'ryokan-files-'));
    onTestFinished(() => rmSync(data, { recursive: true }));
    const [program, folder] = [join(data, 'mount.cjs'), join(data, 'pve')];
    writeFileSync(
      program,
      "require('fs').writeFileSync(process.argv[3] + '/storage.cfg', ''); console.log('mounted');",
    );
    const stop = await showConfigFiles({ program, data, folder, log: createLogger('test', 'silent') });
    stop();
    expect(existsSync(join(folder, 'storage.cfg'))).toBe(true);
  },
);
