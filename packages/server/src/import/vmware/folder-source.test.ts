import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openFolderSource } from './folder-source.ts';

test('names a folder that cannot be read, and says what to check', async () => {
  const source = openFolderSource('/nonexistent/datastore', new AbortController().signal);
  await expect(source.list()).rejects.toThrow(
    /folder '\/nonexistent\/datastore' \(ENOENT\)\. Check that it is mounted/,
  );
});

test('lists the other VMs next to a folder whose name is in Shift JIS, and explains that one', async () => {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-vmx-'));
  const shiftJis = Buffer.concat([Buffer.from(`${root}/`), Buffer.from('8e9197bf', 'hex')]);
  onTestFinished(() => [shiftJis, root].forEach((path) => void rmSync(path, { recursive: true })));
  mkdirSync(shiftJis);
  writeFileSync(join(root, 'web.vmx'), 'memSize = "64"\n');
  const source = openFolderSource(root, new AbortController().signal);
  const ids = (await source.list()).map(({ id }) => id).sort();
  expect(ids).toEqual(['web.vmx', expect.stringMatching(/\/$/)]);
  await expect(source.describe(ids[1] ?? '')).rejects.toThrow('is not in UTF-8');
});
