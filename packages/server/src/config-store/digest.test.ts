import { expect, it } from 'vitest';
import { configDigest } from './digest.ts';

it('returns the SHA-1 of the text', () => {
  // printf 'cores: 2\n' | sha1sum
  expect(configDigest('cores: 2\n')).toBe('53c98c066cdc5ebe7a5b770edca1a3a6ad673583');
});
