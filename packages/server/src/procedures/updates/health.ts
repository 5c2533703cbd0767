/** Health checks for pending security updates, required reboots and unfinished updates. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { capitalized, msg, type Text, textIn } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck } from '../../host/health-check.ts';
import type { Services } from '../../node/services.ts';
import { readOnlyReason } from './apt.ts';
import { bootSpace } from './boot-space.ts';
import { cleanupFindings, planCleanup } from './cleanup.ts';
import { isDpkgLocked } from './dpkg-lock.ts';
import { brokenPackages, isInstalling } from './install.ts';
import { kernelTrial, trialFindings } from './kernel-trial/trial.ts';
import { machinePackages, type UpgradePlan } from './packages.ts';
import { bootProblem, rebootReasons } from './reboot.ts';
import {
  areListsOutdated,
  listsFolder,
  listsOutdated,
  type RefreshState,
  readRefreshState,
  withoutRecentFailure,
} from './refresh.ts';
import { Repositories } from './repositories.ts';
import { readRun } from './rolling/record.ts';

const maxNamedPackages = 20;
/** Long enough for an installation that builds kernel modules. */
const maxPauseMs = 30 * 60_000;

/** A node that shares its machine does not manage packages, and reports nothing about them. */
export function updatesCheck(services: Pick<Services, 'paths' | 'settings'>): HealthCheck {
  const { paths } = services;
  const read = pausedDuringInstallation(
    async () => [
      ...packageFindings(await machinePackages.plan(paths)),
      ...listFindings(readRefreshState(paths)),
      ...rebootFindings(),
      ...cleanupFindings(await planCleanup(), bootSpace()),
    ],
    () => isInstalling(paths) || isDpkgLocked(),
  );
  return {
    id: 'updates',
    // apt only runs again when the package lists or the installed packages have changed, or after an hour.
    intervalMs: 120_000,
    refresh: async () => machinePackages.clearCache(),
    run: () => (readOnlyReason(services) ? [] : read()),
  };
}

/**
 * During an installation, packages and kernels are incomplete for a while, which proves neither a fault nor a
 * remedy. The returned function repeats the previous findings for `maxPauseMs`, and throws if there are none.
 */
export function pausedDuringInstallation(
  read: () => Promise<Finding[]>,
  isBusy: () => boolean,
  monotonicMs: () => number = () => performance.now(),
): () => Promise<Finding[]> {
  let previous: Finding[] | undefined;
  let busySinceMs: number | undefined;
  return async () => {
    if (!isBusy()) {
      busySinceMs = undefined;
      const earlier = previous;
      // A failed read leaves nothing to repeat.
      previous = undefined;
      const findings = await read();
      if (!isBusy()) {
        previous = findings;
        return findings;
      }
      previous = earlier;
    }
    busySinceMs ??= monotonicMs();
    if (!previous || monotonicMs() - busySinceMs > maxPauseMs)
      throw new RyokanError(
        'locked',
        msg`[updates.checkBlocked] apt or dpkg is still running. If it makes no progress, look for a question or a hanging script in its output`,
      );
    const text = msg`[updates.checkPaused] apt or dpkg is running, so the findings about updates are from before its start.`;
    const remedy = msg`[updates.checkPausedRemedy] Wait until the installation has finished.`;
    return [...previous, finding('packages-installing', 'info', text, { remedy })];
  };
}

export function* packageFindings({
  updates,
  held,
  broken,
}: Pick<UpgradePlan, 'updates' | 'held' | 'broken'>): Generator<Finding> {
  const security = updates.filter(({ Security }) => Security).map(({ Package }) => Package);
  if (security.length > 0)
    yield finding(
      'security-updates',
      'warning',
      msg`[updates.securityPending] Pending security updates: ${security.length}`,
      {
        isCommon: true,
        evidence: security.slice(0, maxNamedPackages).join(', '),
        remedy: msg`[updates.installRemedy] Run 'pvenode updates install', or 'ryokan cluster update' in a cluster`,
      },
    );
  // apt does not say where the update of such a package comes from.
  if (held.length > 0)
    yield finding(
      'packages-held',
      'warning',
      msg`[updates.heldPending] Updates that are kept back and may be security updates: ${held.length}`,
      {
        evidence: held.slice(0, maxNamedPackages).join(', '),
        remedy: msg`[updates.heldRemedy] Release the packages with 'apt-mark unhold', remove the pin or APT::Default-Release that 'apt-cache policy NAME' reveals, or resolve their dependencies`,
      },
    );
  if (broken.length > 0)
    yield finding('packages-incomplete', 'danger', capitalized(brokenPackages(broken)), {
      remedy: msg`[updates.historyRemedy] The history on the node's Updates page has the output of the installation`,
    });
}

export function* listFindings(
  state: RefreshState,
  folder = listsFolder,
  repositories = new Repositories(),
): Generator<Finding> {
  const hasSecurityLists = repositories.hasSecuritySource(folder);
  if (!areListsOutdated(hasSecurityLists ? withoutRecentFailure(state) : state, folder)) {
    if (!hasSecurityLists)
      yield finding(
        'security-repository',
        'unknown',
        msg`[updates.noSecurityRepository] No security repository is enabled for the installed release, so security updates go unnoticed`,
        {
          remedy: msg`[updates.securityRepositoryRemedy] Add Debian Security on the node's Repositories page, and run 'pvenode updates refresh'`,
        },
      );
    return;
  }
  yield finding('package-lists', 'unknown', listsOutdated, {
    isCommon: true,
    evidence: state.error,
    remedy: msg`[updates.refreshRemedy] Check the repositories and run 'pvenode updates refresh'`,
  });
}

function* rebootFindings(): Generator<Finding> {
  const packages = rebootReasons();
  if (packages)
    yield finding(
      'reboot-required',
      'warning',
      msg`[updates.rebootRequired] A reboot is required to complete an update`,
      {
        evidence: packages.join(', ') || undefined,
        remedy: msg`[updates.rebootRemedy] Reboot the node. In a cluster, 'ryokan cluster update' moves the guests first`,
      },
    );
  yield* kernelFindings(bootProblem());
}

export function* kernelFindings(problem: Text | undefined): Generator<Finding> {
  if (problem)
    yield finding('kernel-incomplete', 'danger', problem, {
      remedy: msg`[updates.kernelRemedy] Free up space in /boot and install the headers of that kernel. Then run 'dkms autoinstall -k VERSION' if modules are missing, and 'update-initramfs -c -k VERSION'`,
    });
}

/** Is separate from `updatesCheck`, which reports nothing while apt fails. */
export const kernelTrialCheck = (services: Pick<Services, 'paths' | 'settings'>): HealthCheck => ({
  id: 'kernel-trial',
  run: () => (readOnlyReason(services) ? [] : trialFindings(kernelTrial())),
});

export const clusterUpdateCheck = ({ store }: Pick<Services, 'store'>): HealthCheck => ({
  id: 'cluster-update',
  scope: 'cluster',
  run() {
    const run = readRun(store);
    if (run?.state !== 'failed' && run?.state !== 'stopped') return [];
    return [
      finding(
        'cluster-update',
        'warning',
        msg`[updates.runUnfinished] A cluster update has stopped before its end`,
        {
          evidence: run.failure && textIn(run.failure, 'error'),
          remedy: msg`[updates.resumeRemedy] Run 'ryokan cluster update resume', or 'ryokan cluster update cancel'`,
        },
      ),
    ];
  },
});
