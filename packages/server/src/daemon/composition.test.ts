import { allMethods } from '@ryokan/api/method.ts';
import '@ryokan/api/methods/index.ts';
import { expect, it } from 'vitest';
import { HandlerTable } from '../api/handler-table.ts';
import { standbyHandlers } from '../api/handlers/backup/standby.ts';
import type { Services } from '../node/services.ts';
import { UndoTable } from '../tasks/undo.ts';
import { administrationHandlers } from './administration.ts';
import { sharedHandlers } from './composition.ts';

/** A stub that tolerates any property access or call during handler registration. */
const anything: object = new Proxy(() => anything, { get: () => anything });

it('registers a worker handler for every task method', () => {
  const table = new HandlerTable();
  sharedHandlers(table, anything as Services);
  standbyHandlers(table, anything as Services);
  administrationHandlers(table, anything as Services);
  const tasks = allMethods().filter((method) => method.task !== undefined);
  expect(tasks.length).toBeGreaterThan(50);
  const missing = tasks.filter(({ id }) => table.get(id)?.kind !== 'task').map(({ id }) => id);
  expect(missing).toEqual([]);
});

it('runs an undo that is defined on demand', async () => {
  const undos = new UndoTable();
  const undone: unknown[] = [];
  undos.defineOnDemand(async () => undos.onLocal('late', async (args) => void undone.push(args)));
  for (const disk of ['a', 'b']) await undos.run({ name: 'late', args: { disk } });
  expect(undone).toEqual([{ disk: 'a' }, { disk: 'b' }]);
});
