/** @module-tag safety */

import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { run } from '../../../host/process/exec.ts';
import { withoutFilledVolumes } from './filled-volumes.ts';
import { containerVolumes } from './task-mount.ts';

describe.skipIf(process.getuid?.() !== 0 || !existsSync('/dev/loop-control'))(
  'the volumes that receive a template',
  () => {
    let bed: Testbed;
    beforeEach(async () => {
      bed = await Testbed.make();
    });
    afterEach(() => bed.cleanup());

    async function volumeWith(...files: string[]): Promise<string> {
      const { storage, paths } = bed.services;
      const content = join(paths.storage, `content-${files.length}`);
      await mkdir(content, { recursive: true });
      for (const file of files) await writeFile(join(content, file), 'data');
      const volid = await storage.allocate('local', { vmid: 100, format: 'raw', size: 8 * 1024 ** 2 });
      await run('mkfs.ext4', ['-q', '-d', content, await storage.path(volid)]);
      return volid;
    }

    test('include an empty existing volume, but not one with files', async () => {
      const volumes = containerVolumes({
        rootfs: 'local:101/vm-101-disk-0.raw',
        mp0: `${await volumeWith('index.html')},mp=/var/www`,
        mp1: `${await volumeWith()},mp=/home`,
      });
      const owner = { services: bed.services, vmid: 101, ids: [] };
      const writable = await withoutFilledVolumes(owner, volumes, ['mp0', 'mp1'], { log() {}, undo() {} });
      expect(writable.map(({ key }) => key)).toEqual(['rootfs', 'mp1']);
    });
  },
);
