import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { assertCephReads, cephConfProblems } from './conf-check.ts';

const start = '[global]\nmon_host = \\\n  [v2:192.0.2.1:3300]\n';

test.each([
  ['  [osd]', 'indentation'],
  ['\u00a0', 'U+00A0'],
  ['\u3000osd_max_backfills = 2', 'U+3000'],
])('names the mistake in the line %j', (content, reason) => {
  const problems = cephConfProblems(`${start}${content}\n# a\u3000comment\n`);
  expect(problems.map(({ line }) => line)).toEqual([4]);
  expect(String(problems[0]?.reason)).toContain(reason);
});

test.skipIf(!existsSync('/usr/bin/ceph-conf'))("refuses a new error that Ceph's parser finds", async () => {
  const broken = `${start}\n  [osd]\n`;
  await assertCephReads(start);
  await expect(assertCephReads(broken, start)).rejects.toThrow('parse error');
  await assertCephReads(`${broken}a = b\n`, broken);
});
