import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { entriesBetween, parseChangelog } from './changelogs.ts';
import { AptHistory } from './history.ts';
import { folderWith } from './testing/folder-testbed.ts';

const time = new Date(2026, 0, 31, 14, 5, 9).getTime() / 1000;

const history = () =>
  new AptHistory(
    folderWith({
      'history.log.1.gz': gzipSync(`
Start-Date: 2026-01-31  14:05:09
Commandline: apt -o Acquire::http::Proxy=http://me:secret@proxy install bzip2
Requested-By: ann (1000)
Install: bzip2:amd64 (1:1.0.8-5, automatic), g++:amd64 (4:12)
Remove: old:all (1)
End-Date: 2026-01-31  14:05:09
`),
      'history.log': '\nStart-Date: 2026-01-31  14:05:09\nUpgrade: libc6:amd64 (2.36-9, 2.36-10)\n',
      'term.log': ['first', '5%\r100%\r\n\x1b[1msecond\x1b[0m']
        .map((text) => `\nLog started: 2026-01-31  14:05:09\n${text}\r\nLog ended: 2026-01-31  14:05:09\n`)
        .join(''),
    }),
  );

it('lists the transactions of all rotated logs, newest first', async () => {
  const [unfinished, first] = await history().list({}, true);
  expect(unfinished).toEqual({
    'start-time': time,
    'start-index': 1,
    running: 1,
    packages: [
      {
        action: 'upgrade',
        package: 'libc6',
        arch: 'amd64',
        'old-version': '2.36-9',
        'new-version': '2.36-10',
      },
    ],
  });
  expect(first).toMatchObject({
    'end-time': time,
    'requested-by': 'ann',
    'command-line': expect.stringContaining('http://***@proxy'),
    packages: [
      { action: 'install', package: 'bzip2', 'new-version': '1:1.0.8-5', automatic: 1 },
      { package: 'g++' },
      { action: 'remove', 'old-version': '1' },
    ],
  });
});

it('filters by package, time and number', async () => {
  for (const [filter, count] of [
    [{ package: 'g++' }, 1],
    [{ since: time + 1 }, 0],
    [{ limit: 1 }, 1],
  ] as const)
    expect(await history().list(filter)).toHaveLength(count);
});

it('returns the terminal output of one of two transactions of the same second', async () => {
  expect(await history().terminalOutput({ 'start-time': time, 'start-index': 1 })).toBe('100%\nsecond\n');
  await expect(history().terminalOutput({ 'start-time': 1 })).rejects.toMatchObject({ code: 'not-found' });
});

it('selects the changelog entries between two versions, and names a version that is not listed', () => {
  const entries = parseChangelog(
    [3, 2, 1]
      .map((n) => `tool (${n}) sid; urgency=low\n\n  * Fix.\n\n -- A <a@b>  Thu, 01 Jan 2026\n\n`)
      .join(''),
  );
  expect(entriesBetween(entries, '1:1+b2', '2')).toEqual({
    entries: [
      {
        package: 'tool',
        version: '2',
        distributions: 'sid',
        urgency: 'low',
        changes: '  * Fix.',
        maintainer: 'A <a@b>',
        date: 'Thu, 01 Jan 2026',
      },
    ],
  });
  expect(entriesBetween(entries, '0.9', undefined)).toEqual({ entries, 'unlisted-version': '0.9' });
});
