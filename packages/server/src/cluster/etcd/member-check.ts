/** Health check for this node's etcd member: its disk latency, its quota and its certificate. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck } from '../../host/health-check.ts';
import type { MemberHealth } from './health.ts';

/** Fsync latency in ms above which a warning is shown. This is one tenth of the etcd election timeout. */
const slowFsyncMs = 100;

const monthSeconds = 30 * 24 * 3600;

const remedy = msg`[health.storeRemedy] Remove the cause, then check the figures with 'pvesh get /cluster/config/health'.`;

/** A restart or a defragmentation of the member is over by then. */
const toleratedSilenceMs = 150_000;

/** `member` returns the result of the last poll, or undefined if this node has no etcd member. */
export function etcdMemberCheck(
  member: () => MemberHealth | undefined,
  monotonicMs = () => performance.now(),
): HealthCheck {
  /** The findings of the last response. A member that stops responding has resolved nothing. */
  let known: Finding[] = [];
  let silentSinceMs: number | undefined;
  return {
    id: 'etcd-member',
    run() {
      const present = member();
      if (!present || present.state) {
        silentSinceMs = undefined;
        known = storeWarnings(present);
        return known;
      }
      silentSinceMs ??= monotonicMs();
      if (monotonicMs() - silentSinceMs < toleratedSilenceMs) return known;
      const text = msg`[health.storeSilent] The etcd member of this node does not respond, so its state is unknown.`;
      return [
        ...known,
        finding('cluster-member-silent', 'unknown', text, { evidence: present.failure, remedy }),
      ];
    },
  };
}

function storeWarnings(member: MemberHealth | undefined): Finding[] {
  if (!member?.state) return [];
  const { fsync = 0, used, quota, certificateExpiry = Number.POSITIVE_INFINITY } = member.state;
  const warnings: Finding[] = [];
  // Announcing a shared finding writes to the store, which an alarm prevents. Each node then reports for itself.
  if (member.state.alarms.includes('CORRUPT')) {
    const text = msg`[health.storeDamaged] etcd has found the configuration store of a member damaged, and refuses all changes. The log of etcd names the member.`;
    warnings.push(finding('cluster-store-damaged', 'danger', text, { remedy }));
  }
  if (fsync > slowFsyncMs) {
    const text = msg`[node.slowClusterDisk] The disk of the configuration store is slow: writes take up to ${Math.round(fsync)} ms. Above 1000 ms the cluster refuses changes. Move the data folder to an SSD that guests do not use.`;
    warnings.push(finding('cluster-disk-slow', 'warning', text, { remedy }));
  }
  if (used > quota / 2) {
    const text = msg`[node.clusterStoreFull] The configuration store of the cluster uses ${readableSize(used)} of ${readableSize(quota)}. When it is full, nothing can be changed. Delete large notes, snippets and guests that are no longer needed.`;
    warnings.push(
      finding('cluster-store-full', used > quota * 0.8 ? 'danger' : 'warning', text, {
        remedy,
        isShared: !member.state.alarms.includes('NOSPACE'),
      }),
    );
  }
  const left = certificateExpiry - Date.now() / 1000;
  if (left < monthSeconds) {
    const text = msg`[node.clusterCertificate] The cluster certificate of this node expires in ${Math.max(0, Math.floor(left / 86_400))} days. After that, the node loses its connection to the cluster.`;
    const renew = msg`[health.clusterCertificateRemedy] Run 'pvecm updatecerts --force' on the node.`;
    warnings.push(
      finding('cluster-certificate', left < monthSeconds / 4 ? 'danger' : 'warning', text, { remedy: renew }),
    );
  }
  return warnings;
}
