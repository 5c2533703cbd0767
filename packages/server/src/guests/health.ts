/** Health checks for guest configs, for guests that have failed, and for the host resources that guests use. */
import type { Resource } from '@ryokan/api/schema/resource.ts';
import type { Static } from '@ryokan/api/schema/types.ts';
import { msg, textIn } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck } from '../host/health-check.ts';
import type { GuestServices } from './core/guest-services.ts';
import { guestOwner, salvageGuest } from './core/guest-store.ts';
import type { GuestIndex } from './guest-index.ts';
import type { GuestNameOf } from './guest-name.ts';
import { type UseToReview, usesToReview } from './uses-to-review.ts';

export const guestConfigCheck = (guests: Pick<GuestIndex, 'all'>): HealthCheck => ({
  id: 'guest-configs',
  scope: 'cluster',
  run: () =>
    [...guests.all()].flatMap(({ vmid, error }) => {
      if (!error) return [];
      const remedy = msg`[health.guestConfigRemedy] Correct the configuration file of the guest in /etc/pve, or restore the guest from a backup.`;
      return finding(`guest-${vmid}`, 'danger', error, { remedy, subject: `guest/${vmid}` });
    }),
});

/** Reports the warnings of this node's guests: an outage (core/outages.ts), an I/O error, a QEMU that does not respond, or a failed service check. */
export const guestStatesCheck = (
  ownResources: () => readonly Static<typeof Resource>[],
  nameOf: GuestNameOf,
): HealthCheck => ({
  id: 'guest-states',
  intervalMs: 60_000,
  // A restart of the guest or the daemon does not prove that an unhealthy service has recovered.
  canCheck: ({ id }) =>
    !ownResources().some(({ vmid, service }) => service === 'starting' && id === `guest-state-${vmid}`),
  run: () =>
    ownResources().flatMap((row) => {
      const { vmid, status } = row;
      if (vmid === undefined || row.warning === undefined) return [];
      const isDown = status !== 'running';
      const text = isDown
        ? msg`[health.guestDown] ${nameOf(vmid)} is not running because of an error.`
        : msg`[health.guestImpaired] ${nameOf(vmid)} is not working properly.`;
      // Each warning ends with what to do about it.
      return finding(`guest-state-${vmid}`, isDown ? 'danger' : 'warning', text, {
        subject: `guest/${vmid}`,
        remedy: textIn(row, 'warning'),
      });
    }),
});

/** Returns the VMIDs of the running guests by the bridges to which they are connected. */
export function guestsByBridge(
  store: GuestServices['store'],
  ownResources: readonly Static<typeof Resource>[],
): Map<string, number[]> {
  const guests = new Map<string, number[]>();
  for (const { vmid = 0, status } of ownResources) {
    const owner = status === 'running' && guestOwner(store, vmid);
    if (!owner) continue;
    const bridges = Object.entries(salvageGuest(store, owner.type, owner.node, vmid).file.properties)
      .filter(([key, value]) => /^net\d+$/.test(key) && !value.includes('link_down=1'))
      .flatMap(([, value]) => /(?:^|,)bridge=([^,]+)/.exec(value)?.[1] ?? []);
    for (const bridge of new Set(bridges)) guests.set(bridge, [...(guests.get(bridge) ?? []), vmid]);
  }
  return guests;
}

export const pendingReviewsCheck = (services: GuestServices): HealthCheck => ({
  id: 'pending-reviews',
  run: async () => (await usesToReview(services)).map(reviewWarning),
});

function reviewWarning({ kind, id, paths, approve }: UseToReview): Finding {
  const text = {
    storage: () =>
      msg`[approval.reviewStorage] Storage '${id}' uses ${paths.join(', ')}, which is outside the permitted folders. It still works. Review it, then approve it as root on the node: ${approve}`,
    mapping: () =>
      msg`[approval.reviewMapping] Directory mapping '${id}' gives guests access to ${paths.join(', ')}, which is outside the permitted folders. It still works. Review it, then approve it as root on the node: ${approve}`,
    hookscript: () =>
      msg`[approval.reviewHookscript] The hook script '${id}' runs as root, but root@pam has not approved it yet. Review it, then approve it as root on the node: ${approve}`,
  }[kind]();
  return finding(`review-${kind}-${id}`, 'warning', text, { remedy: approve, isShared: true });
}
