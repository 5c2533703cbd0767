import { expect, test } from 'vitest';
import type { StorageManager } from '../../storage/core/manager.ts';
import { parseNodeDefaults } from './node-defaults.ts';
import { planRun } from './run-plan.ts';

test('reads the options of vzdump.conf', () => {
  const text = `#mode: stop\r\nbwlimit:100\r\nremove: no\nnotes-template: {{node}}: {{vmid}}\nexclude-path: "/a b" /c\nexclude-path: /d\n`;
  expect(parseNodeDefaults(text)).toEqual({
    options: {
      bwlimit: 100,
      remove: false,
      'notes-template': '{{node}}: {{vmid}}',
      'exclude-path': ['/a b', '/c', '/d'],
    },
    problems: [],
  });
});

test.each(['mode stop', 'mode: fast', 'maxfiles: 3', 'all: 1', 'exclude-path: "/a', 'prune-backups: keep=1'])(
  'reports the line %j and applies the others',
  (line) => {
    const { options, problems } = parseNodeDefaults(`zstd: 2\n${line}\n`);
    expect(options).toEqual({ zstd: 2 });
    expect(problems.map(String)).toEqual([expect.stringContaining('line 2')]);
  },
);

test.each(['# old data', '#old data'])('does not take the comment %s for exclude patterns', (comment) => {
  const { options, problems } = parseNodeDefaults(`exclude-path: /tmp ${comment}\nexclude-path: #recycle\n`);
  expect(options).toEqual({ 'exclude-path': ['#recycle'] });
  expect(problems.map(String)).toEqual([expect.stringMatching(/line 1 .* comment/)]);
});

test.each([true, false])('prunes a folder unless the defaults ask for protection (%s)', (isProtected) => {
  const plan = planRun({ dumpdir: '/mnt' }, { protected: isProtected, 'prune-backups': 'keep-last=1' });
  expect(plan.settings({} as StorageManager).remove).toBe(!isProtected);
});

test.each([
  [{ fleecing: '0' }, false],
  [{ fleecing: '0', 'job-id': 'daily' }, false],
  [{}, false],
  [{ fleecing: '1' }, true],
])('applies the fleecing option of %j, or else that of the node', (request, expected) => {
  const plan = planRun({ dumpdir: '/mnt', ...request }, { fleecing: '0' });
  expect(plan.settings({} as StorageManager).fleecing).toBe(expected);
});

test('lets a request replace the destination and add exclude patterns', () => {
  const defaults = {
    storage: 'nas',
    mode: 'stop' as const,
    'exclude-path': ['/a'],
    'prune-backups': 'keep-last=1',
  };
  expect(planRun({ dumpdir: '/mnt', 'exclude-path': ['/b'] }, defaults).options).toEqual({
    dumpdir: '/mnt',
    mode: 'stop',
    'exclude-path': ['/a', '/b'],
    fallbackRetention: 'keep-last=1',
  });
});
