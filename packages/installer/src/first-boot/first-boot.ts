/** Implements `ryokan installer first-boot [banner]`, which the units in packaging/iso/node/ run. */
import { readFile, rm } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { messageOf } from '@ryokan/api/errors.ts';
import { readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { showBanner } from './banner.ts';
import { setUpCluster } from './cluster-setup.ts';
import { type Context, retry } from './context.ts';
import { setUpNode } from './node-setup.ts';
import { type FirstBootState, stateFile } from './state.ts';

export async function firstBootCommand(args: string[]): Promise<number> {
  const context: Context = { run, log: note, nowMs: () => performance.now(), sleep: (ms) => setTimeout(ms) };
  if (args.join(' ') === 'banner') await showBanner(context);
  else if (args.length > 0) throw new Problem("'installer first-boot' takes only the argument 'banner'", 2);
  else if (readTextIfPresent(stateFile) === undefined) note('the first setup has nothing left to do');
  else await firstBoot(context, stateFile, (notice) => showBanner(context, notice));
  return 0;
}

const noMailNotice = 'No email is sent until you add a mail server under Settings > Notifications.';
const seeJournal = "See 'journalctl -u ryokan-first-boot'.";

export async function firstBoot(
  context: Context,
  file: string,
  show: (notice?: string) => Promise<void>,
): Promise<void> {
  const { node, cluster } = JSON.parse(await readFile(file, 'utf8')) as FirstBootState;
  const banner = (notice?: string) =>
    show(notice).catch((error: unknown) => context.log(`could not show the address: ${messageOf(error)}`));
  try {
    if (node) await retry(context, 120, () => setUpNode(context, node));
  } catch (error) {
    await banner(`The first setup has failed. ${seeJournal}`);
    throw new Problem(`${messageOf(error)}. To try again, run 'systemctl start ryokan-first-boot'`);
  }
  try {
    if (cluster) {
      await writeFileAtomic(file, JSON.stringify({ cluster }), { mode: 0o600 });
      await banner('The cluster is being set up.');
      await setUpCluster(context, cluster);
    }
  } catch (error) {
    await banner(`The cluster is not complete. ${seeJournal}`);
    throw new Problem(`${messageOf(error)}. Add the missing nodes with 'pvecm token' and 'pvecm add'`);
  } finally {
    // Also after a failure: a node that has been in use for weeks must not join a cluster at its next boot.
    await rm(file);
  }
  await banner(noMailNotice);
  context.log('the first setup is complete');
}
