import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { mirrorIn } from './apt-mirror.ts';

test('finds the mirrors of Debian among other sources, and omits a login', () => {
  const targets = `nodistro main https://packages.example.com/
trixie contrib http://other.example.com/debian/
trixie main cdrom://disc/
trixie main http://me:secret@mirror.example.com/debian/
trixie-updates main http://mirror.example.com/debian/
trixie-security main http://mirror.example.com/security/
`;
  expect(mirrorIn(targets, 'trixie')).toEqual({
    main: 'http://mirror.example.com/debian',
    security: 'http://mirror.example.com/security',
    hasUpdates: true,
  });
  expect(mirrorIn(targets, 'bookworm')).toBeUndefined();
});

test('follows a mirror list, and adds no suite that the node does not use', () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-mirror-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, 'list'), '# local\nhttps://mirror.example.com/debian\tpriority:1\n');
  expect(mirrorIn(`stable main mirror+file:${folder}/list/\n`, 'trixie')).toEqual({
    main: 'https://mirror.example.com/debian',
    security: undefined,
    hasUpdates: false,
  });
});
