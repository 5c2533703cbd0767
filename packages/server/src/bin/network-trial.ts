/**
 * Entry point of the process that supervises a trial change, using the directory given as its argument. It
 * handles host network changes (network/host/trial/process.ts) or, with --firewall, the node's firewall rules
 * (network/firewall/trial.ts).
 */
import { parseArgs } from 'node:util';

const { values, positionals } = parseArgs({
  options: { firewall: { type: 'boolean' } },
  allowPositionals: true,
});
const [folder] = positionals;
if (folder === undefined) throw new Error('the folder of the trial is missing');
// A network change waits for this process to start, so it loads only what it needs.
if (values.firewall) await (await import('../network/firewall/trial.ts')).guardFirewallTrial(folder);
else await (await import('../network/host/trial/process.ts')).runTrial(folder);
