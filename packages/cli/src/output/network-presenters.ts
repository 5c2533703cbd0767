/** Text output of `ryokan network status` and of the firewall status of a guest. */

import type { ResultOf } from '@ryokan/api/method.ts';
import type { guestFirewall } from '@ryokan/api/methods/firewall/firewall.ts';
import type { Presenter } from './presenter.ts';
import { isRecord } from './render.ts';
import { printable } from './width.ts';

const cellText = (value: unknown): string =>
  printable(value === undefined || value === null ? '' : String(value));
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);

/** Prints the pending changes, their validation problems and the state of the current trial. */
export const networkStatus: Presenter = (data) => {
  if (!isRecord(data)) return undefined;
  if (isRecord(data.reason)) return `${cellText(data.reason.text)}\n`;
  const changed = listOf(data.diff).map((line) => `  ${cellText(String(line).replace('\t', '    '))}\n`);
  const problems = listOf(data.problems)
    .filter(isRecord)
    .map(({ severity, text }) => `${severity === 'error' ? 'Error' : 'Warning'}: ${cellText(text)}\n`);
  const pending = changed.length === 0 ? ['No pending changes.\n'] : ['Pending changes:\n', ...changed];
  return [...pending, ...problems, ...trialLines(data.trial)].join('');
};

function trialLines(trial: unknown): string[] {
  if (!isRecord(trial)) return [];
  // The line before the last gives the reason for a revert. For a kept change, it is an outdated prompt.
  const count = trial.phase === 'kept' ? 1 : 2;
  const last = listOf(trial.log).slice(-count).map(cellText).join('; ');
  if (/^(kept|reverted|failed)$/.test(cellText(trial.phase))) return [`Last change: ${last}\n`];
  const unreachable = listOf(trial.checks)
    .filter(isRecord)
    .filter(({ now }) => Number(now) === 0)
    .map(({ target }) => `  ${cellText(target)} does not respond\n`);
  return [`A change is on trial for another ${cellText(trial.remaining)} s: ${last}\n`, ...unreachable];
}

export const firewallStatus: Presenter = (data) => {
  if (!isRecord(data)) return undefined;
  const { datacenter, guest, enforcement, cards, problems, notes } = data as ResultOf<
    typeof guestFirewall.status
  >;
  const lines = [`datacenter: ${datacenter}`, `guest: ${guest}`, `cards: ${cards.join(', ') || 'none'}`];
  if (enforcement) {
    const { state, devices, policy_in, policy_out, affected } = enforcement;
    lines.unshift(`state: ${state}`);
    lines.push(...devices.map((device) => `${device.name}: ${device.state}`));
    lines.push(`policy_in: ${policy_in}`, `policy_out: ${policy_out}`);
    const others = [
      ...(affected?.nodes ?? []).map((node) => `node ${node}`),
      ...(affected?.guests ?? []).map((vmid) => `guest ${vmid}`),
    ];
    if (others.length > 0) lines.push(`note: the datacenter firewall would also filter ${others.join(', ')}`);
  }
  lines.push(...problems.map((text) => `problem: ${text}`), ...notes.map((text) => `note: ${text}`));
  return lines.map((line) => `${printable(line)}\n`).join('');
};
