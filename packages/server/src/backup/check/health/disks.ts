/** Health findings for guests whose backups lack some or all of their disks. */
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { guestOwner, guestPath } from '../../../guests/core/guest-store.ts';
import { type Finding, finding } from '../../../host/health-check.ts';
import { coveredDisks } from '../covered-disks.ts';
import type { Protection } from '../protection/protection.ts';

export function missingDiskFindings(protections: readonly Protection[]): Finding[] {
  const vmidsOf = (matches: (protection: Protection) => boolean) =>
    protections.filter(matches).map(({ guest }) => guest.vmid);
  const partial = vmidsOf(
    ({ excludesAllDisks, excludedDisks, lastBackup }) =>
      !excludesAllDisks && excludedDisks.length > 0 && lastBackup?.volume !== undefined,
  );
  return [
    ...noDiskFindings(vmidsOf(({ excludesAllDisks }) => excludesAllDisks)),
    ...someDiskFindings(partial),
  ];
}

/** Returns a function that summarizes which disks of each guest a backup includes. It parses only changed configs. */
export function diskCoverageReader(): (guests: Iterable<{ vmid: number }>, store: ConfigStore) => string[] {
  let cache = new Map<number, { readonly revision: number | undefined; readonly summary: string }>();
  const entryOf = (store: ConfigStore, vmid: number) => {
    const owner = guestOwner(store, vmid);
    const revision = owner && store.get(guestPath(owner.type, owner.node, vmid))?.revision;
    const cached = cache.get(vmid);
    if (cached && cached.revision === revision) return cached;
    const disks = owner ? coveredDisks(store, owner.type, owner.node, vmid) : [];
    return { revision, summary: disks.map(({ key, included }) => `${key}=${Number(included)}`).join() };
  };
  return (guests, store) => {
    cache = new Map([...guests].map(({ vmid }) => [vmid, entryOf(store, vmid)]));
    return [...cache.values()].map(({ summary }) => summary);
  };
}

function noDiskFindings(vmids: readonly number[]): Finding[] {
  if (vmids.length === 0) return [];
  const text = msg`[health.noDiskBackedUp] The backups of some guests contain only their configuration, because all of their disks are excluded.`;
  const advice = msg`[health.noDiskBackedUpRemedy] Enable the option 'backup' on the disks that hold data.`;
  return [finding('backups-no-disk', 'warning', text, { guests: vmids, remedy: advice })];
}

/** Excluding a disk is often intended, and the next run covers a new disk, so this is only advice. */
function someDiskFindings(vmids: readonly number[]): Finding[] {
  if (vmids.length === 0) return [];
  const text = msg`[health.someDisksMissing] The last backup of some guests lacks some of their disks.`;
  const advice = msg`[health.someDisksMissingRemedy] Enable the option 'backup' on the disks that hold data, then back up the guests. The summary of each guest names the disks.`;
  return [finding('backups-missing-disks', 'info', text, { guests: vmids, remedy: advice })];
}
