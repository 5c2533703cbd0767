/**
 * Implements `pve-firewall`. The node applies each change of the rules at once, so there is no service to control.
 * The commands that scripts run after a change report whether the rules are in effect.
 */
import { exitCode, LocalError } from '../errors.ts';
import type { LocalCommand } from '../local-command.ts';
import { isRecord } from '../output/render.ts';
import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';

/** Matches the findings for skipped rules, and for ignored lines and refused edits of a firewall file. */
const firewallFinding = /^(?:firewall-\d+|(?:file|edit-refused)-(?:firewall\/[^/]+|nodes\/[^/]+\/host)\.fw)$/;

/** Prints the rules that are not in effect to stderr, and returns their number. */
async function reportProblems(session: Session): Promise<number> {
  const { data } = await session.api.call(
    'GET',
    `/nodes/${encodeURIComponent(session.localNode)}/warnings`,
    {},
  );
  const rows = Array.isArray(data) ? data.filter(isRecord) : [];
  const problems = rows.filter(({ id }) => firewallFinding.test(String(id)));
  for (const { text } of problems) session.system.err(`${printable(String(text))}\n`);
  return problems.length;
}

const command = (name: string, description: string, run: LocalCommand['run']): LocalCommand => ({
  spec: { words: `pve-firewall ${name}`, args: [], params: {}, required: [], implied: [] },
  description,
  paramHelp: {},
  run,
});

const check = async (session: Session): Promise<number> =>
  (await reportProblems(session)) > 0 ? exitCode.refused : exitCode.ok;

export const firewallCommands: readonly LocalCommand[] = [
  command('status', 'Shows whether the firewall of the datacenter is enabled.', async (session) => {
    const { data } = await session.api.call('GET', '/cluster/firewall/options', {});
    const isEnabled = isRecord(data) && Number(data.enable ?? 0) > 0;
    const pending = (await reportProblems(session)) > 0 ? ' (pending changes)' : '';
    session.system.out(`Status: ${isEnabled ? 'enabled' : 'disabled'}/running${pending}\n`);
    return exitCode.ok;
  }),
  command('compile', 'Lists the rules that are not in effect, and fails if there are any.', check),
  command('start', "The same as 'compile', because changes apply immediately.", check),
  command('restart', "The same as 'compile', because changes apply immediately.", check),
  command('stop', 'Explains how to turn the firewall off.', () => {
    throw new LocalError(
      "the firewall has no service to stop. To turn it off on all nodes, run 'pvesh set /cluster/firewall/options --enable 0'",
    );
  }),
];
