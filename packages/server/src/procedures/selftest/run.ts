/** The task of the self-test. It runs the planned checks one at a time, and saves the report as it goes. */
import { randomBytes } from 'node:crypto';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import { every } from '../../host/every.ts';
import { makeFolders } from '../../host/files.ts';
import type { Services } from '../../node/services.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { SelftestClient } from './client.ts';
import { Journal } from './journal.ts';
import { selftestFolder } from './node-files.ts';
import { planSelftest, type Selection, type Step } from './plan.ts';
import {
  type CheckResult,
  failed,
  interrupted,
  notReached,
  plannedRow,
  type Report,
  type Row,
  reportFile,
  rowOf,
} from './report.ts';
import { TestGuests } from './test-guests.ts';

const reminderMs = 60_000;

export function assertNoSelftestRuns({ tasks }: Services): void {
  if (tasks.list({ source: 'active', typefilter: 'selftest' }).rows.length > 0)
    throw new RyokanError(
      'state',
      msg`[selftest.alreadyRuns] a self-test is already running on this node. Wait for its task, or stop it`,
    );
}

export async function runSelftest(
  services: Services,
  selection: Selection,
  task: TaskContext,
): Promise<void> {
  const { paths, store } = services;
  const { upid, signal } = task;
  const starttime = Math.floor(Date.now() / 1000);
  const { nodes, steps: planned } = await planSelftest(services, selection, signal);
  const journal = new Journal(services, randomBytes(6).toString('hex'), upid);
  const warnings: AnyText[] = [];
  const api = new SelftestClient(services, signal, (text) => warnings.push(text));
  const guests = new TestGuests(store, api, journal);
  const steps = [...planned, cleanupStep(services, journal)];
  const checks = steps.map(plannedRow);
  const save = (state: Report['state']) => reportFile.write(paths, { state, upid, starttime, nodes, checks });

  await makeFolders(selftestFolder(paths), 0o750);
  for (const [index, step] of steps.entries()) {
    if (signal.aborted && step.check !== 'cleanup') {
      checks[index] = rowOf(step, step.obstacle ?? notReached);
      continue;
    }
    checks[index] = rowOf(step, { outcome: 'running' });
    await save('running');
    task.progress(index / steps.length, step.title);
    const begin = performance.now();
    const row = rowOf(step, await runStep(step, guests, task), warnings.splice(0));
    checks[index] = { ...row, seconds: Math.round((performance.now() - begin) / 100) / 10 };
    logRow(step, row, task);
  }
  await save(signal.aborted ? 'interrupted' : 'finished');
  task.log(msg`[selftest.reportFile] The report is in ${reportFile.path(paths)}`);
  signal.throwIfAborted();
  conclude(checks, task);
}

const cleanupStep = (services: Services, journal: Journal): Step => ({
  node: services.settings.node,
  check: 'cleanup',
  title: msg`[selftest.cleanupTitle] Remove the temporary guests, backups and files`,
  async run() {
    // This client has no signal, because the cleanup also runs after the task has been stopped.
    await journal.remove(new SelftestClient(services));
    return { outcome: 'info', detail: msg`[selftest.removed] done` };
  },
});

async function runStep(step: Step, guests: TestGuests, task: TaskContext): Promise<CheckResult> {
  const reminder = every('the reminder of a slow check', reminderMs, () =>
    task.log(
      msg`[selftest.stillRuns] Still running on ${step.node}: ${step.title}. To give up, stop the task`,
    ),
  );
  const result = await step
    .run(guests)
    .catch((error: unknown) =>
      task.signal.aborted && step.check !== 'cleanup' ? interrupted : failed(textOf(error)),
    );
  await reminder.stop();
  if (result.outcome === 'failed' && !step.obstacle) guests.discard();
  return result;
}

function logRow({ node, title }: Step, row: Row, task: TaskContext): void {
  const detail = textIn({ detail: row.detail, texts: row.texts }, 'detail') ?? '';
  task.log(msg`[selftest.result] ${row.outcome.toUpperCase().padEnd(7)} ${node}: ${title}: ${detail}`);
  if (row.check === 'iommu')
    for (const [group, devices] of Object.entries(row.values ?? {}))
      task.log(msg`[selftest.iommuGroup] IOMMU group ${group}: ${devices}`);
  for (const warning of row.warnings ?? []) task.warn(warning);
}

function conclude(checks: readonly Row[], task: TaskContext): void {
  const count = (outcome: Row['outcome']) => checks.filter((row) => row.outcome === outcome).length;
  const [passes, failures, skips] = [count('passed'), count('failed'), count('skipped')];
  const summary = msg`[selftest.summary] Self-test: ${passes} passed, ${failures} failed, ${skips} skipped`;
  if (failures > 0 || (passes === 0 && skips > 0)) throw new RyokanError('failed', summary);
  if (skips > 0) task.warn(summary);
  else task.log(summary);
}
