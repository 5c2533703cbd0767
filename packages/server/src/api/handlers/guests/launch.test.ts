/** Tests the steps of a launch that the daemon performs. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { lxcConfigSet } from '@ryokan/api/methods/lxc/lxc.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test } from 'vitest';
import type { Caller } from '../../../access/caller.ts';
import { withAction, withActionRecording } from '../../../config-store/action.ts';
import { openSqliteStore } from '../../../config-store/sqlite/store.ts';
import { registerGuest, updateGuestConfigFile } from '../../../guests/core/guest-store.ts';
import { createLogger } from '../../../host/log.ts';
import { dataPaths } from '../../../host/paths.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { ownActions } from '../../../undo/undoable.ts';
import { Dispatcher } from '../../dispatcher.ts';
import { HandlerTable } from '../../handler-table.ts';
import { serveLocal } from '../../servers.ts';
import { withSteps } from './launch.ts';

const user = 'root@pam';

test.each([
  ['is not offered for undo as a step of a launch', { id: 'launch', operation: 'launch.create' }, 0],
  ['is offered for undo as a request of its own', undefined, 1],
])('a config change %s', async (_title, action, count) => {
  const root = await mkdtemp(join(tmpdir(), 'ryokan-steps-'));
  const paths = dataPaths(root);
  await mkdir(dirname(paths.daemonSocket), { recursive: true });
  const store = withActionRecording(openSqliteStore(join(root, 'config.db')));
  const services = testServices({ store, paths, log: createLogger('test', 'silent') });
  const table = new HandlerTable();
  table.on(lxcConfigSet, async ({ vmid }, call) => {
    const properties = { memory: '64', features: 'nesting=1' };
    await updateGuestConfigFile(services, vmid, call.user, (file) => ({ ...file, properties }));
    return null;
  });
  const server = await serveLocal(paths, new Dispatcher(table, services));
  onTestFinished(async () => {
    server.close();
    await store.close();
    await rm(root, { recursive: true });
  });
  const { node } = services.settings;
  await registerGuest(store, 'lxc', node, 100, 'memory: 64\n', user);

  const task = withSteps(table, services, testTask({ user }));
  await withAction(user, action, () => task.step(lxcConfigSet, { vmid: 100, features: 'nesting=1' }));

  expect(store.get(`nodes/${node}/lxc/100.conf`)?.text).toContain('nesting=1');
  const caller = partial<Caller>({ user, isRoot: true, can: () => true, canEverywhere: () => true });
  expect(await ownActions({ store, caller, trash: [], node }, 5, [])).toHaveLength(count);
});
