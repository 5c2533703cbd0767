/** An installation from an answer file. Everything is fetched and checked before the first write. */
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '@ryokan/api/errors.ts';
import { productVersion } from '@ryokan/api/version.ts';
import type { Answer } from '../answer/answer.ts';
import { parseAnswer } from '../answer/parse.ts';
import type { Progress } from '../install/install.ts';
import type { Disk } from '../inventory/inventory.ts';
import { makePlan } from '../plan/make-plan.ts';
import { secretsOf } from '../plan/secrets.ts';
import { summarize } from '../plan/summary.ts';
import { formatProblem, type Result } from '../problem.ts';
import type { Ending, LiveSystem } from '../run/live-system.ts';
import { isUsableLease } from '../run/network.ts';
import { fetchAnswer } from './fetch-answer.ts';
import { fetchFirstBootScript } from './first-boot-script.ts';
import { displayUrl, fetchWithRetries } from './http.ts';
import { installationReport } from './reports.ts';

/** Time to read an error before `reboot-on-error` takes effect. */
const errorPauseMs = 30_000;

export async function installUnattended(system: LiveSystem): Promise<Ending> {
  system.say(`Ryokan ${productVersion}: unattended installation`);
  let answer: Answer | undefined;
  let outcome = 'The installation failed. No disk was changed.';
  try {
    answer = requireValue(parseAnswer(await fetchAnswer(system)), 'the answer is not valid:');
    const { inventory, plan, secrets, checkDisks } = await prepare(answer, system);
    for (const line of summarize(plan)) system.say(line.en);
    for (const warning of plan.warnings) system.say(`Warning: ${formatProblem(warning)}`);
    outcome = 'The installation failed.';
    const identity = await system.install(plan, secrets, progressPrinter(system), checkDisks);
    const webhook = answer['post-installation-webhook'];
    if (webhook) {
      outcome = 'The node is installed and can be rebooted, but the webhook was not delivered.';
      system.say(`Calling the webhook ${displayUrl(webhook.url)}.`);
      const json = installationReport(answer, inventory, plan, identity);
      await fetchWithRetries({ url: webhook.url, fingerprint: webhook['cert-fingerprint'], json }, system);
    }
    system.say(
      `Ryokan is installed. Remove the installation medium. The Web UI will be at ${plan.network.url}`,
    );
    return answer.global['reboot-mode'] ?? 'reboot';
  } catch (error) {
    system.say(`\n${messageOf(error)}\n${outcome}`);
    if (!answer?.global['reboot-on-error']) return 'shell';
    system.say(`Rebooting in ${errorPauseMs / 1000} seconds, because reboot-on-error is set.`);
    await system.sleep(errorPauseMs);
    return 'reboot';
  }
}

async function prepare(answer: Answer, system: LiveSystem) {
  const firstBoot = answer['first-boot'];
  const sendsRequests = firstBoot?.source === 'from-url' || answer['post-installation-webhook'] !== undefined;
  if (sendsRequests || answer.network.source === 'from-dhcp' || typeof answer.global.fqdn !== 'string') {
    system.say('Waiting for DHCP.');
    await system.requestLease();
  }
  const inventory = await system.probe();
  const plan = requireValue(makePlan(answer, inventory), 'the answer does not fit this machine:');
  if (sendsRequests && !isUsableLease(inventory.dhcp, plan.network.address))
    await system.useAddress(plan.network);
  const firstBootScript = firstBoot && (await fetchFirstBootScript(firstBoot, system));
  // A disk on a slow controller appears after the first probe. It may have a node, or match a filter too.
  const checkDisks = (disks: Disk[]) => {
    const heading = 'the disks have changed since the plan was made. Nothing was written';
    const current = requireValue(makePlan(answer, { ...inventory, disks }), heading);
    if (
      !isDeepStrictEqual(summarize(current), summarize(plan)) ||
      current.volumeGroup?.name !== plan.volumeGroup?.name
    )
      throw new Error(`${heading}. Boot the installer again`);
  };
  return { inventory, plan, checkDisks, secrets: { ...secretsOf(answer), firstBootScript } };
}

function requireValue<Value>(result: Result<Value>, heading: string): Value {
  if (result.ok) return result.value;
  throw new Error([heading, ...result.problems.map((problem) => `  ${formatProblem(problem)}`)].join('\n'));
}

/** Prints a line for each step and for every 10 %. */
function progressPrinter(system: LiveSystem): (progress: Progress) => void {
  let printed = '';
  return ({ text, fraction }) => {
    const state = `${Math.floor(fraction * 10)} ${text.en}`;
    if (state !== printed) system.say(`[${String(Math.floor(fraction * 100)).padStart(3)}%] ${text.en}`);
    printed = state;
  };
}
