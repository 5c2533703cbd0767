/** Warns before a node goes down that the cluster needs it for its quorum. */
import type { ParamValues } from '../../arguments.ts';
import { LocalError } from '../../errors.ts';
import type { CliMethod } from '../../manifest.ts';
import { isRecord } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';

const impactParams: Readonly<Record<string, ParamValues>> = {
  'POST /nodes/{node}/status': {},
  'POST /nodes/{node}/test-watchdog': { reset: '1' },
};

/** Asks only a user at a terminal. A script gets the warning and continues, because the power may be about to fail. */
export async function confirmQuorumLoss(
  { api, system }: Session,
  { verb, path }: CliMethod,
  params: ParamValues,
): Promise<void> {
  const query = impactParams[`${verb} ${path}`];
  if (!query) return;
  // An error is reported by the request that follows.
  const { data } = await api
    .call('GET', `/nodes/${encodeURIComponent(String(params.node))}/quorum-impact`, query)
    .catch(() => ({ data: undefined }));
  if (!isRecord(data) || data.warning === undefined) return;
  system.err(`warning: ${printable(String(data.warning))}\n`);
  if (!system.askLine || !system.stdoutIsTerminal || params['dry-run'] === '1') return;
  const answer = await system.askLine('Continue (yes/no)? ');
  if (!/^y(es)?$/i.test(answer.trim())) throw new LocalError('the node keeps running');
}
