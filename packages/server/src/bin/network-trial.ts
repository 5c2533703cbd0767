/**
 * The process that holds a change on trial, in the folder that it is given: of the host's network (network/host/trial/process.ts),
 * or with --firewall of the node's rules (network/firewall/trial.ts).
 */
import { parseArgs } from 'node:util';
import { guardFirewallTrial } from '../network/firewall/trial.ts';
import { runTrial } from '../network/host/trial/process.ts';

const { values, positionals } = parseArgs({
  options: { firewall: { type: 'boolean' } },
  allowPositionals: true,
});
const [folder] = positionals;
if (folder === undefined) throw new Error('the folder of the trial is missing');
await (values.firewall ? guardFirewallTrial(folder) : runTrial(folder));
