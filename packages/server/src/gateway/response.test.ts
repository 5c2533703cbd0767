import { expect, test } from 'vitest';
import { baseHeaders } from './response.ts';

test('sends the full name and the warning of a download', () => {
  expect(baseHeaders({ status: 200, reason: 'OK', fileName: '日 "a".txt', warning: 'stale' })).toMatchObject({
    'Content-Disposition': `attachment; filename="___a_.txt"; filename*=UTF-8''%e6%97%a5%20%22a%22.txt`,
    'Ryokan-Warning': 'stale',
  });
});
