/** Collects the warnings about this node that an administrator should know about or fix. */
import { readdirSync } from 'node:fs';
import { daysUntilFull } from '@ryokan/api/forecast.ts';
import { nodeNatBridge } from '@ryokan/api/methods/node/nodes.ts';
import { type AnyText, msg, type TextsByProperty, withTexts } from '@ryokan/api/text.ts';
import type { DaemonServices } from '../../api/daemon-services.ts';
import type { MemberHealth } from '../../cluster/etcd/health.ts';
import { type UseToReview, usesToReview } from '../../guests/legacy-approvals.ts';
import { lowSpaceBytes, type NodeSpace } from '../../host/space-reserve.ts';
import { unexpectedErrors } from '../../host/unexpected-errors.ts';
import { isBridge } from '../../network/bridge.ts';
import { type FirewallState, firewallState } from '../../network/firewall/guard.ts';
import { readableSize } from '../../util/readable-size.ts';

/** Used fraction of a storage at which a warning is shown. */
const nearlyFull = 0.8;

export interface NodeWarning {
  readonly id: string;
  readonly severity: 'info' | 'warning' | 'danger';
  readonly text: string;
  readonly texts?: TextsByProperty;
  /** ID of the API method that fixes the problem. */
  readonly action?: string;
}

const warning = (id: string, severity: NodeWarning['severity'], text: AnyText): NodeWarning => ({
  id,
  severity,
  ...withTexts({ text }),
});

export const initialPasswordWarning = warning(
  'initial-password',
  'warning',
  msg('node.initialPassword')`The password of admin@pve is still the initial one. Change it.`,
);

export async function nodeWarningsOf(services: DaemonServices): Promise<NodeWarning[]> {
  const warnings: NodeWarning[] = [];
  const { accelerator, reason } = services.accelerator();
  if (accelerator === 'tcg') {
    const text = msg(
      'node.noKvm',
    )`KVM is not available: guests are emulated (TCG) and run many times slower. ${reason}`;
    warnings.push(warning('no-kvm', 'warning', text));
  }
  if (!readdirSync('/sys/class/net').some(isBridge)) {
    const text = msg(
      'node.noBridge',
    )`There is no bridge for guests. A NAT bridge gives them a private network without changing the network of the host.`;
    warnings.push({ ...warning('no-bridge', 'info', text), action: nodeNatBridge.id });
  }
  for (const guest of services.guests.all()) {
    if (guest.error) warnings.push(warning(`guest-${guest.vmid}`, 'danger', guest.error));
  }
  const reviews = (await usesToReview(services)).map(reviewWarning);
  return [
    ...warnings,
    ...reviews,
    ...spaceWarnings(services.space(), services.paths.root),
    ...storageWarnings(services),
    ...storeWarnings(services.etcdMaintenance.current.find(({ name }) => name === services.settings.node)),
    ...haWarnings(services.ha.env.protection.blockingReason),
    ...unexpectedWarnings(),
    ...firewallWarnings(firewallState(services.paths)),
  ];
}

const haWarnings = (blockingReason: AnyText | undefined): NodeWarning[] =>
  blockingReason === undefined
    ? []
    : [warning('ha', 'warning', msg('node.noHa')`HA guests cannot run on this node: ${blockingReason}`)];

function spaceWarnings({ free, onReserve }: NodeSpace, folder: string): NodeWarning[] {
  if (onReserve) {
    const text = msg(
      'node.diskFull',
    )`The file system of ${folder} is full (${readableSize(free)} free). Guests whose disks grow are paused, and changes may fail. Delete ISO images, templates or unused disks, or enlarge the file system.`;
    return [warning('disk-full', 'danger', text)];
  }
  if (free >= lowSpaceBytes) return [];
  const text = msg(
    'node.diskNearlyFull',
  )`The file system of ${folder} has only ${readableSize(free)} free. Delete ISO images, templates or unused disks, or enlarge the file system.`;
  return [warning('disk-nearly-full', 'warning', text)];
}

/** Returns warnings for storages that are filling up. Guests on a full thin pool lose writes. */
export function storageWarnings({
  sampler,
  storage,
}: {
  readonly sampler: Pick<DaemonServices['sampler'], 'storage'>;
  readonly storage: Pick<DaemonServices['storage'], 'configs'>;
}): NodeWarning[] {
  return storage.configs().flatMap(({ storage: name, properties }) => {
    const { total = 0, used = 0, metadata = 0 } = sampler.storage(name).read('hour').at(-1) ?? {};
    const ofMetadata = metadata < nearlyFull ? [] : [metadataWarning(name, metadata, properties)];
    if (total === 0 || used / total < nearlyFull) return ofMetadata;
    const percent = Math.floor((used / total) * 100);
    const days = daysUntilFull(
      sampler
        .storage(name)
        .read('month')
        .map((point) => ({ time: point.time ?? 0, used: point.used ?? 0 })),
      total - used,
    );
    const text =
      days === undefined
        ? msg(
            'node.storageNearlyFull',
          )`Storage '${name}' is ${percent} % full. Delete volumes that are no longer needed, or enlarge it.`
        : msg(
            'node.storageFullIn',
          )`Storage '${name}' is ${percent} % full and will be full in about ${Math.round(days)} days. Delete volumes that are no longer needed, or enlarge it.`;
    return [warning(`storage-${name}`, used / total >= 0.95 ? 'danger' : 'warning', text), ...ofMetadata];
  });
}

function metadataWarning(
  name: string,
  share: number,
  { vgname = '', thinpool = '' }: Readonly<Record<string, string>>,
): NodeWarning {
  const text = msg(
    'node.metadataNearlyFull',
  )`The thin pool of storage '${name}' has used ${Math.floor(share * 100)} % of its metadata space. When it is full, guests cannot write. Enlarge it: lvextend --poolmetadatasize +1G ${vgname}/${thinpool}`;
  return warning(`storage-${name}-metadata`, share >= 0.95 ? 'danger' : 'warning', text);
}

/** Fsync latency in ms above which a warning is shown. This is one tenth of the etcd election timeout. */
const slowFsyncMs = 100;
const monthSeconds = 30 * 24 * 3600;

/** Returns warnings about this node's etcd member. */
export function storeWarnings(member: MemberHealth | undefined): NodeWarning[] {
  if (!member?.state) return [];
  const { fsync = 0, used, quota, certificateExpiry = Number.POSITIVE_INFINITY } = member.state;
  const warnings: NodeWarning[] = [];
  if (fsync > slowFsyncMs) {
    const text = msg(
      'node.slowClusterDisk',
    )`The disk of the configuration store is slow: writes take up to ${Math.round(fsync)} ms. Above 1000 ms the cluster refuses changes. Move the data folder to an SSD that guests do not use.`;
    warnings.push(warning('cluster-disk-slow', 'warning', text));
  }
  if (used > quota / 2) {
    const text = msg(
      'node.clusterStoreFull',
    )`The configuration store of the cluster uses ${readableSize(used)} of ${readableSize(quota)}. When it is full, nothing can be changed. Delete large notes, snippets and guests that are no longer needed.`;
    warnings.push(warning('cluster-store-full', used > quota * 0.8 ? 'danger' : 'warning', text));
  }
  const left = certificateExpiry - Date.now() / 1000;
  if (left < monthSeconds) {
    const text = msg(
      'node.clusterCertificate',
    )`The cluster certificate of this node expires in ${Math.max(0, Math.floor(left / 86_400))} days. After that, the node loses its connection to the cluster.`;
    warnings.push(warning('cluster-certificate', left < monthSeconds / 4 ? 'danger' : 'warning', text));
  }
  return warnings;
}

function unexpectedWarnings(): NodeWarning[] {
  const { count, last } = unexpectedErrors();
  if (!last) return [];
  const text = msg(
    'node.unexpectedErrors',
  )`Unexpected errors since the start of the node: ${count}. The last one: ${last.message} (${last.where}). Each ended only its own operation; the daemon's log has the details.`;
  return [warning('unexpected-errors', 'warning', text)];
}

function reviewWarning({ kind, id, paths, approve }: UseToReview): NodeWarning {
  const text = {
    storage: () =>
      msg(
        'approval.reviewStorage',
      )`Storage '${id}' uses ${paths.join(', ')}, which is outside the permitted folders. It still works. Review it, then approve it as root on the node: ${approve}`,
    mapping: () =>
      msg(
        'approval.reviewMapping',
      )`Directory mapping '${id}' gives guests access to ${paths.join(', ')}, which is outside the permitted folders. It still works. Review it, then approve it as root on the node: ${approve}`,
    hookscript: () =>
      msg(
        'approval.reviewHookscript',
      )`The hook script '${id}' runs as root, but root@pam has not approved it yet. Review it, then approve it as root on the node: ${approve}`,
  }[kind]();
  return warning(`review-${kind}-${id}`, 'warning', text);
}

function firewallWarnings({ failure, problems, log }: FirewallState): NodeWarning[] {
  const texts =
    failure === undefined
      ? problems.map(
          ({ text }) => msg('firewall.skipped')`Firewall: skipped, all other rules are in effect: ${text}`,
        )
      : [msg('firewall.problem')`Firewall: ${failure}`];
  return [
    ...texts.map((text, i) => warning(`firewall-${i}`, 'danger', text)),
    ...(log === undefined
      ? []
      : [warning('firewall-log', 'warning', msg('firewall.problem')`Firewall: ${log}`)]),
  ];
}
