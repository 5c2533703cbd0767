import { expect, test } from 'vitest';
import { isUnreadAttribute } from './options.ts';

test.each([
  ['tar: ./a: Warning: Cannot lgetxattrat: Input/output error', true],
  ['tar: ./a: Warning: Cannot llistxattrat: Argument list too long', true],
  ['tar: ./a: Warning: Cannot acl_get_file_at: Input/output error', true],
  ['tar: ./a: Warning: Cannot llistxattrat: Operation not supported', false],
  ['tar: ./a: file changed as we read it', false],
])('%s means a missing attribute: %s', (line, isMissing) => {
  expect(isUnreadAttribute(line)).toBe(isMissing);
});
