import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nodeUnits } from '../systemd.ts';
import { replaceCheckoutUnits } from './take-over.ts';

test('keeps a unit enabled when it replaces the unit of a checkout', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-units-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const wants = join(folder, 'multi-user.target.wants');
  mkdirSync(wants);
  for (const name of nodeUnits) writeFileSync(join(folder, name), "# Written by 'ryokan install-service'\n");
  symlinkSync(join(folder, 'ryokan.service'), join(wants, 'ryokan.service'));

  await replaceCheckoutUnits(folder);

  expect(readdirSync(folder)).toEqual(['multi-user.target.wants']);
  expect(readdirSync(wants)).toEqual(['ryokan.service']);
  expect(readlinkSync(join(wants, 'ryokan.service'))).toBe('/usr/lib/systemd/system/ryokan.service');
});
