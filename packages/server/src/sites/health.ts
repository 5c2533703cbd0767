/** Findings about other sites: one that is silent, and guests that run twice, are locked at both sites or wait for a report. */

import { msg } from '@ryokan/api/text.ts';
import { standbyMarks } from '../guests/core/config/standby-mark.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { vmidWithName } from '../guests/guest-name.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import { linkNames, nowSeconds, partnerNames, reportOf, vmidsByUid, vmidsOf } from './documents.ts';
import { reportRefreshSeconds } from './reports.ts';
import { guestsOfPartner, type ViewServices } from './view.ts';

/** A restart or a short outage of the link is no finding. */
const unreachableAfterMs = 5 * 60_000;
const silentAfterSeconds = 2 * reportRefreshSeconds + 600;
/** A planned switch locks its guests some minutes before the other site takes them over. */
const strandedAfterSeconds = 600;

export const sitesCheck = (
  services: ViewServices,
  isRunning: (vmid: number) => boolean,
  isPaused: (vmid: number) => boolean,
): HealthCheck => ({
  id: 'sites',
  scope: 'cluster',
  run: () => [
    ...partnerNames(services.store).flatMap((site) => partnerFindings(services, site, isRunning, isPaused)),
    ...linkNames(services.store).flatMap((site) => linkFindings(services, site)),
  ],
});

function linkFindings({ sites }: ViewServices, site: string): Finding[] {
  const { error, failingSinceMs, last } = sites.stateOf(site);
  if (failingSinceMs === undefined) return [];
  // The time of the last contact keeps the finding open across a restart of the daemon.
  const durationMs = last ? Date.now() - last.seen * 1000 : performance.now() - failingSinceMs;
  if (durationMs < unreachableAfterMs) return [];
  return [
    finding(
      `site-unreachable:${site}`,
      'warning',
      msg`[site.findingUnreachable] Site '${site}' does not respond`,
      {
        evidence: error,
        remedy: msg`[site.remedyUnreachable] Check that site and the connection to it. If it is gone for good, remove it with 'ryokan site remove ${site}'`,
      },
    ),
  ];
}

function partnerFindings(
  { store }: ViewServices,
  site: string,
  isRunning: (vmid: number) => boolean,
  isPaused: (vmid: number) => boolean,
): Finding[] {
  const { active, standby, time = 0 } = reportOf(store, site);
  const twice =
    active.length > 0
      ? vmidsOf(vmidsByUid(store), active).filter((vmid) => isRunning(vmid) || isPaused(vmid))
      : [];
  const guests = guestsOfPartner(store, site);
  const held = guests.held.filter((vmid) => !isRunning(vmid));
  const stranded = guests.locked.filter((vmid) => {
    const mark = standbyMarks.inspect(store.get(standbyMarks.path(vmid))?.text ?? '').value;
    const isStandbyThere = standby.includes(currentIdentity(store, vmid)?.uid ?? '');
    return isStandbyThere && mark && !mark.isCopy && nowSeconds() - mark.since > strandedAfterSeconds;
  });
  const found = twice.map((vmid) =>
    isPaused(vmid)
      ? finding(
          `site-paused:${site}:${vmid}`,
          'warning',
          msg`[site.findingPaused] Guest ${vmidWithName(store, vmid)} is paused here, because site '${site}' has taken it over`,
          {
            subject: `guest/${vmid}`,
            remedy: msg`[site.remedyPaused] Bring it back with 'ryokan standby failback', which keeps the present disks in a backup. Or stop it here`,
          },
        )
      : finding(
          `site-runs-twice:${site}:${vmid}`,
          'danger',
          msg`[site.findingTwice] Guest ${vmidWithName(store, vmid)} runs here, although site '${site}' has taken it over`,
          {
            subject: `guest/${vmid}`,
            remedy: msg`[site.remedyTwice] Stop one of the two. Data written here does not reach the other site`,
          },
        ),
  );
  if (stranded.length > 0)
    found.push(
      finding(
        `site-stranded:${site}`,
        'danger',
        msg`[site.findingStranded] Guests are locked here, but site '${site}' has not taken them over`,
        {
          guests: stranded,
          remedy: msg`[site.remedyStranded] Unless a switch is still running, repeat the switch or failover there, or run 'ryokan standby unlock VMID' here`,
        },
      ),
    );
  if (held.length > 0)
    found.push(
      finding(
        `site-holds:${site}`,
        'warning',
        msg`[site.findingHeld] Guests do not start automatically until site '${site}' has reported`,
        {
          guests: held,
          remedy: msg`[site.remedyHeld] Restore the connection. If that site has not taken them over, you can also run 'ryokan site stop-waiting ${site}'`,
        },
      ),
    );
  if (standby.length + active.length > 0 && nowSeconds() - time > silentAfterSeconds)
    found.push(
      finding(
        `site-silent:${site}`,
        'warning',
        msg`[site.findingSilent] Site '${site}' has not reported for more than an hour`,
        {
          remedy: msg`[site.remedySilent] Its standbys may be getting old. Check that it runs and reaches this site`,
        },
      ),
    );
  return found;
}
