import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { expect, onTestFinished, test } from 'vitest';
import { NodeService, stopNode } from './node-service.ts';

/** Returns a service whose units have this ActiveState, and the commands that change them. */
function serviceIn(state: string) {
  const commands: string[] = [];
  const service = new NodeService(async (...args) => {
    if (args[0] !== 'show') commands.push(args.join(' '));
    return `${state}\n`;
  });
  return { service, commands };
}

test.each([
  ['activating', ['stop ryokan.service']],
  ['active', ['stop ryokan.service']],
  ['inactive', []],
])('leaves the service stopped if it is %s and has no daemon', async (state, expected) => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-stop-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  const { service, commands } = serviceIn(state);
  expect(await stopNode(paths, service)).toBe(expected.length > 0);
  expect(commands).toEqual(expected);
});

test.each(['inactive', 'failed'])('starts the guests unit if it is %s', async (state) => {
  const { service, commands } = serviceIn(state);
  await service.ensureGuestsUnit();
  expect(commands).toEqual(['start --no-block ryokan-guests.service']);
});

test('does not start the guests unit while it shuts down the guests', async () => {
  const { service, commands } = serviceIn('deactivating');
  await service.ensureGuestsUnit();
  expect(commands).toEqual([]);
});
