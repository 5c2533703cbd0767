import { backupSizes } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { nodeStorageStatus } from '@ryokan/api/methods/storage/storage.ts';
import { useResources } from '../../../api/hooks.ts';
import { useCall } from '../../../api/query.ts';
import type { Guest } from '../../../api/rows.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { deduplicates, type StorageDefinition } from '../storage/storage-definition.ts';
import { changedShare, estimatedBytes, retainedCount } from './retention-estimate.ts';

/** Compares the space that a new job will need with the free space. An empty `retention` means that of the storage. */
export function SpaceEstimate({
  storage,
  retention,
  guests,
}: {
  storage: StorageDefinition;
  retention: string;
  guests: readonly Guest[];
}) {
  const t = useT();
  const format = useFormat();
  const { rows } = useResources();
  const { data = [] } = useCall(backupSizes, {});
  const sizes = new Map(data.map(({ vmid, size }) => [vmid, size]));
  const retained = retainedCount(retention || String(storage['prune-backups'] ?? ''));
  const isDeduplicated = deduplicates(storage.type, storage.deduplicate);
  const neededBy = (some: readonly Guest[]) =>
    estimatedBytes(
      some.reduce((sum, { vmid }) => sum + (sizes.get(vmid) ?? 0), 0),
      retained,
      isDeduplicated,
    );
  if (retained === 0 || neededBy(guests) === 0) return null;
  const locations = rows
    .filter((row) => row.type === 'storage' && row.storage === storage.storage)
    // A shared storage is checked once, preferably on a node that reaches it.
    .sort((a, b) => Number(!a.maxdisk) - Number(!b.maxdisk))
    .filter(({ shared }, index) => !shared || index === 0);
  return (
    <>
      <p className="ry-subtle">
        {t('reclaim.estimate', { retained, size: format.bytes(neededBy(guests)) })}{' '}
        {isDeduplicated ? t('reclaim.estimateChanges', { share: format.percent(changedShare) }) : null}
      </p>
      {locations.map(({ node = '', shared }) => (
        <SpaceWarning
          key={node}
          node={node}
          storage={storage.storage}
          neededBytes={neededBy(guests.filter((guest) => shared || guest.node === node))}
        />
      ))}
    </>
  );
}

/** Asks the node, because reserved blocks and quotas make the free space less than the size minus the usage. */
function SpaceWarning({
  node,
  storage,
  neededBytes,
}: {
  node: string;
  storage: string;
  neededBytes: number;
}) {
  const t = useT();
  const format = useFormat();
  const { data, error } = useCall(nodeStorageStatus, { node, storage });
  if (neededBytes === 0 || (!data && !error)) return null;
  const free = data?.active ? data.avail : undefined;
  if (free !== undefined && neededBytes <= free) return null;
  return (
    <Alert
      isInline
      isPlain
      variant="warning"
      title={
        free === undefined
          ? t('reclaim.freeUnknown', { node })
          : t('reclaim.mayNotFit', { free: format.bytes(free), node })
      }
    />
  );
}
