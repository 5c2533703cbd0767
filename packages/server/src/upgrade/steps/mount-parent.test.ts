import { chmod, mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { testServices } from '../../node/testing/services.ts';
import { mountParentMode } from './mount-parent.ts';

test.each([
  ['750', '/nas', '751'],
  ['700', '/nas', '700'],
  ['750', '-other/nas', '750'],
])(
  'a mount parent with mode %s and a storage at PARENT%s ends up with mode %s',
  async (before, suffix, after) => {
    const folder = await mkdtemp(join(tmpdir(), 'ryokan-mount-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    await chmod(folder, before);
    const configs = () => [{ storage: 'nas', type: 'nfs', properties: { path: folder + suffix } }];
    await mountParentMode(folder).run(testServices({ storage: { configs } }), { isUpgrade: true });
    expect(((await stat(folder)).mode & 0o777).toString(8)).toBe(after);
  },
);
