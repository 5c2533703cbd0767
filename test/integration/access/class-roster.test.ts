/** Tests through the CLI how a teacher answers the questions about a roster. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startNode, type TestNode } from '../../support/node/node.ts';

let node: TestNode;

beforeAll(async () => {
  node = await startNode();
});
afterAll(() => node?.stop());

test('refuses a roster with an unclear row, and names the options that resolve it', async () => {
  const roster = join(node.dataDir, 'roster.csv');
  await writeFile(roster, 'Student,SIS Login ID\nPoints Possible,\nSum,s1\n');
  const create = (...args: string[]) => node.cli('class', 'create', 'c', '--roster', roster, ...args);
  await expect(create()).rejects.toMatchObject({
    stderr: expect.stringMatching(/Row 2 .*\(--skip-rows 2 or --keep-rows 2\)\n.*--header-row/),
  });
  await create('--skip-rows', '2');
  const admin = await node.admin();
  expect(await admin.get('/cluster/classes/members?poolid=c')).toMatchObject([{ userid: 's1@pve' }]);
});
