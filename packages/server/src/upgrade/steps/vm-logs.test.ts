import {
  chownSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import { vmLogOwner } from './vm-logs.ts';

const guestId = 10_002;

test('takes over the VM logs of an earlier release, and removes the links of the guest account', async (context) => {
  if (process.getuid?.() !== 0) context.skip('only root can give folders away');
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-data-'));
  context.onTestFinished(() => rmSync(folder, { recursive: true }));
  const logs = join(folder, 'log', 'qemu');
  const target = join(folder, 'target');
  mkdirSync(logs, { recursive: true });
  chownSync(logs, guestId, guestId);
  for (const path of [target, join(logs, '100.log')]) writeFileSync(path, 'kept');
  symlinkSync(target, join(logs, '101.log'));
  lchownSync(join(logs, '101.log'), guestId, guestId);
  await vmLogOwner.run(testServices({ paths: dataPaths(folder) }), { isUpgrade: true });
  expect(statSync(logs)).toMatchObject({ uid: 0, mode: 0o40700 });
  expect(readdirSync(logs)).toEqual(['100.log']);
  expect(readFileSync(target, 'utf8')).toBe('kept');
});
