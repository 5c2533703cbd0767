/**
 * Starts the renewal of an ACME certificate when it is due. The state is on disk, so that restarts neither lose a
 * failure nor run into the rate limits of the certificate authority.
 */

import { join } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { certificateRenew } from '@ryokan/api/methods/node/certificates.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import { backoffMs } from '@ryokan/api/util/backoff.ts';
import type { ConfigStore } from '../config-store/store.ts';
import type { DataPaths } from '../host/paths.ts';
import { defineStateFile } from '../host/records/state-file.ts';
import type { NotificationEvent } from '../notifications/match.ts';
import { wording } from '../notifications/templates/wording.ts';
import type { Tasks } from '../tasks/tasks.ts';
import { isRateLimited, plannedRenewal, refreshRenewalInfo } from './acme/renewal-info.ts';
import { readWebCertificate, type WebCertificate } from './web-certificate.ts';

export interface RenewalState {
  /** The certificate that the attempts were for. */
  readonly fingerprint: string;
  readonly failures: number;
  /** In ms since the epoch. */
  readonly lastAttempt: number;
  /** The task of the last attempt, until its result has been recorded. */
  readonly upid?: string | undefined;
  readonly error?: string | undefined;
}

export interface RenewalParts {
  readonly store: ConfigStore;
  readonly paths: Pick<DataPaths, 'pki'>;
  readonly settings: { readonly node: string };
  readonly tasks: Pick<Tasks, 'start' | 'get'>;
  readonly notify: (event: NotificationEvent) => Promise<void>;
}

const hourMs = 3600_000;
const stateFile = (pki: string): string => join(pki, 'renewal.json');

const renewalFile = defineStateFile<RenewalState, string>({
  path: stateFile,
  schema: Type.Object({}),
  onDamage: 'reset',
  mode: 0o600,
});

export const readRenewalState = renewalFile.read;

const writeState = (pki: string, state: RenewalState): Promise<void> => renewalFile.write(pki, state);

/** Doubles from one hour to one day, but leaves several attempts for a certificate that is about to expire. */
export function retryDelayMs({ failures, lastAttempt }: RenewalState, { leaf }: WebCertificate): number {
  const delayMs = backoffMs({ firstMs: hourMs, maxMs: 24 * hourMs }, failures - 1);
  const remainingMs = Date.parse(leaf.validTo) - lastAttempt;
  return remainingMs > 0 ? Math.max(hourMs, Math.min(delayMs, remainingMs / 4)) : delayMs;
}

/** Advances the renewal by one step and returns without waiting for its task. */
export async function renewIfDue(parts: RenewalParts, web: WebCertificate, now = Date.now()): Promise<void> {
  if (web.source !== 'acme') return;
  const { store, paths, settings, tasks } = parts;
  await refreshRenewalInfo(store, settings.node, paths.pki, web.leaf, now);
  if (now < plannedRenewal(paths.pki, web.leaf)) return;
  const fingerprint = web.leaf.fingerprint256;
  const stored = readRenewalState(paths.pki);
  // The time of the last attempt also applies to a new certificate, in case a wrong clock makes each one due at once.
  const state =
    stored?.fingerprint === fingerprint
      ? stored
      : { fingerprint, failures: 0, lastAttempt: stored?.lastAttempt ?? 0 };
  if (state.upid !== undefined) {
    const task = tasks.get(state.upid);
    if (task && task.endtime === undefined) return;
    if (readWebCertificate(paths.pki)?.leaf.fingerprint256 !== fingerprint) return;
    return recordFailure(
      parts,
      web,
      state,
      (task && textIn(task, 'status')) ?? msg`[notice.taskInterrupted] the task was interrupted`,
    );
  }
  // The absolute value keeps an attempt that was recorded under a wrong clock from blocking all later ones.
  if (Math.abs(now - state.lastAttempt) < retryDelayMs(state, web) || isRateLimited(paths.pki, now)) return;
  const attempt = { ...state, lastAttempt: now };
  await writeState(paths.pki, attempt);
  try {
    const upid = await tasks.start(certificateRenew, { node: settings.node }, 'root@pam');
    await writeState(paths.pki, { ...attempt, upid });
  } catch (error) {
    await recordFailure(parts, web, attempt, textOf(error));
  }
}

async function recordFailure(
  parts: RenewalParts,
  { leaf }: WebCertificate,
  state: RenewalState,
  error: AnyText,
): Promise<void> {
  const { node } = parts.settings;
  if (state.failures === 0)
    await parts.notify({
      severity: 'error',
      time: Date.now(),
      fields: { type: 'acme', hostname: node },
      ...wording(msg`[notice.renewal] Certificate renewal failed on node '${node}'`, [
        msg`[notice.renewalBody] The certificate of node '${node}' could not be renewed. It expires at ${new Date(leaf.validTo).toISOString()}.`,
        '',
        error,
        '',
        msg`[notice.renewalAdvice] The node keeps trying. To retry now, run 'pvenode acme cert renew' on it.`,
      ]),
    });
  await writeState(parts.paths.pki, {
    ...state,
    upid: undefined,
    failures: state.failures + 1,
    error: String(error),
  });
}
