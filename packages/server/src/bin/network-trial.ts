/**
 * Entry point of the process that supervises a trial change, using the directory given as its argument. It
 * handles host network changes (network/host/trial/process.ts) or, with --firewall, the node's firewall rules
 * (network/firewall/trial.ts).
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
