/** `ryokan selftest` shows the plan of a self-test, runs it and prints its results. */
import type { ResultOf } from '@ryokan/api/method.ts';
import type { selftestReport } from '@ryokan/api/methods/cluster/selftest.ts';
import { exitCode } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { machineReadableText } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';
import { followAndReport } from '../../task-follow.ts';

type Report = ResultOf<typeof selftestReport>;

const path = '/cluster/selftest';
const introduction =
  'The self-test creates one small guest at a time and removes it again. It does not touch existing guests.';

export const selftestCommand: LocalCommand = {
  spec: {
    words: 'ryokan selftest',
    args: [],
    params: { plan: { type: 'boolean' }, yes: { type: 'boolean' }, last: { type: 'boolean' } },
    required: [],
    implied: [],
  },
  inherits: { method: 'cluster.selftest.start', except: [] },
  description:
    'Tests KVM, storages, containers and live migration with temporary guests. Exit code: 255 if a check has failed, or if checks were skipped and none has passed.',
  paramHelp: {
    plan: { description: 'Only show the plan.' },
    yes: { description: 'Do not ask for confirmation on a terminal.' },
    last: { description: 'Only show the report of the last self-test.' },
  },
  async run(session, parsed) {
    const { api, system, output } = session;
    const isSet = (name: string) => singleParam(parsed, name) === '1';
    const readReport = async () => (await api.call('GET', path, {})).data as Report;
    if (isSet('last')) {
      const report = await readReport();
      return print(session, report, `Last self-test: ${report.state}\n${linesOf(report.checks)}`);
    }
    const { plan: _plan, yes: _yes, last: _last, 'dry-run': _dryRun, ...selection } = parsed.params;
    const plan = (await api.call('GET', `${path}/plan`, selection)).data as Report['checks'];
    const planText = `${introduction}\n\n${linesOf(plan)}\n`;
    if (isSet('plan') || isSet('dry-run')) return print(session, plan, planText);

    const isText = output.format === 'text';
    const detaches = session.rawOptions.detach === '1';
    const write = output.quiet ? () => {} : isText && !detaches ? system.out : system.err;
    write(planText);
    if (!isSet('yes') && system.askLine && !/^y/i.test(await system.askLine('Start the self-test? [y/N] ')))
      return exitCode.local;
    const upid = String((await api.call('POST', path, selection)).data);
    if (detaches) return print(session, upid, `${upid}\n`);
    const code = await followAndReport(session, upid, write);
    const report = await readReport();
    if (report.upid === upid) await print(session, report, '');
    return code;
  },
};

async function print({ system, output }: Session, data: unknown, text: string): Promise<number> {
  if (!output.quiet) system.out((await machineReadableText(data, output.format)) ?? text);
  return exitCode.ok;
}

const linesOf = (rows: Report['checks']): string =>
  rows
    .map(({ outcome, node, title, detail }) => {
      const text = printable([node, title, detail ?? []].flat().join(': '));
      return `${outcome.toUpperCase().padEnd(7)} ${text}\n`;
    })
    .join('');
