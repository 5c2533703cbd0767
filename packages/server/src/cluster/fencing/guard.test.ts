import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import { isGuardOutdated } from './guard.ts';

test.each([undefined, '4'])('treats a guard of revision %s as outdated', (revision) => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-guard-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  mkdirSync(paths.run, { recursive: true });
  if (revision !== undefined) writeFileSync(join(paths.run, 'guard.revision'), revision);
  expect(isGuardOutdated(paths)).toBe(true);
});
