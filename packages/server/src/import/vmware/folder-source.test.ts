import { expect, test } from 'vitest';
import { openFolderSource } from './folder-source.ts';

test('names a folder that cannot be read, and says what to check', async () => {
  const source = openFolderSource('/nonexistent/datastore', new AbortController().signal);
  await expect(source.list()).rejects.toThrow(
    /folder '\/nonexistent\/datastore' \(ENOENT\)\. Check that it is mounted/,
  );
});
