import { expect, it } from 'vitest';
import { archiveName, orderedTags, parseReference } from './oci-reference.ts';

it('parses pasted docker pull commands, URLs and references with a digest', () => {
  expect(parseReference('docker pull registry.example.com:5000/team/app:1.0')).toEqual({
    repository: 'registry.example.com:5000/team/app',
    tag: '1.0',
  });
  expect(parseReference(' https://registry.example.com/team/app/ ')).toEqual({
    repository: 'registry.example.com/team/app',
    tag: '',
  });
  // The port must not be mistaken for a tag.
  expect(parseReference('localhost:5000/app').tag).toBe('');
  expect(parseReference(`app:1@sha256:${'0'.repeat(64)}`)).toEqual({ repository: 'app', tag: '1' });
});

it('names the archive after the image name and tag', () => {
  expect(archiveName({ repository: 'registry.example.com/team/app', tag: '1.0' })).toBe('app_1.0.tar');
});

it('sorts "latest" first, then tags by descending version', () => {
  expect(orderedTags(['1.9', '1.10', 'latest', '1.2'])).toEqual(['latest', '1.10', '1.9', '1.2']);
});
