/** Implements `ryokan installer first-boot [banner]`, which the units in packaging/iso/node/ run. */
import { readFile, rm } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import { pathsOf } from '@ryokan/admin/node-settings.ts';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { messageOf } from '@ryokan/api/errors.ts';
import { readTextIfPresent, writeFileAtomic } from '@ryokan/server/host/files.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { noAlertsNotice, setUpAlerts } from './alert-setup.ts';
import { showBanner } from './banner.ts';
import { setUpCluster } from './cluster-setup.ts';
import { type Context, nodeCall, retry } from './context.ts';
import { setUpNode } from './node-setup.ts';
import { type FirstBootState, stateFile } from './state.ts';

export async function firstBootCommand(args: string[]): Promise<number> {
  const context: Context = {
    run,
    call: nodeCall(pathsOf(undefined)),
    log: note,
    nowMs: () => performance.now(),
    sleep: (ms) => setTimeout(ms),
  };
  if (args.join(' ') === 'banner') await showBanner(context);
  else if (args.length > 0) throw new Problem("'installer first-boot' takes only the argument 'banner'", 2);
  else if (readTextIfPresent(stateFile) === undefined) note('the first setup has nothing left to do');
  else await firstBoot(context, stateFile, (notice) => showBanner(context, notice));
  return 0;
}

const seeJournal = "See 'journalctl -u ryokan-first-boot'.";

export async function firstBoot(
  context: Context,
  file: string,
  show: (notice?: string) => Promise<void>,
): Promise<void> {
  const { node, cluster, alerts } = JSON.parse(await readFile(file, 'utf8')) as FirstBootState;
  const banner = (notice?: string) =>
    show(notice).catch((error: unknown) => context.log(`could not show the address: ${messageOf(error)}`));
  try {
    if (node) await retry(context, 120, () => setUpNode(context, node));
  } catch (error) {
    await banner(`The first setup has failed. ${seeJournal}`);
    throw new Problem(`${messageOf(error)}. To try again, run 'systemctl start ryokan-first-boot'`);
  }
  let notice: string | undefined = noAlertsNotice;
  try {
    if (cluster) {
      await writeFileAtomic(file, JSON.stringify({ cluster, alerts }), { mode: 0o600 });
      await banner('The cluster is being set up.');
      await setUpCluster(context, cluster);
    }
  } catch (error) {
    await banner(`The cluster is not complete. ${seeJournal}`);
    throw new Problem(`${messageOf(error)}. Add the missing nodes with 'pvecm token' and 'pvecm add'`);
  } finally {
    // Also after a failure: a node that has been in use for weeks must not join a cluster at its next boot.
    if (alerts) await writeFileAtomic(file, JSON.stringify({ alerts }), { mode: 0o600 });
    // This comes last, because a join replaces the notification targets of the node.
    if (alerts) notice = await setUpAlerts(context, alerts);
    await rm(file);
  }
  await banner(notice);
  context.log('the first setup is complete');
}
