import { backupSizes } from '@ryokan/api/methods/backup/backup-jobs.ts';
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
  const tooSmall = rows
    .filter((row) => row.type === 'storage' && row.storage === storage.storage && row.maxdisk)
    .map(({ node, shared, maxdisk = 0, disk = 0 }) => ({ node, shared, free: maxdisk - disk }))
    .find(
      ({ node, shared, free }) => neededBy(guests.filter((guest) => shared || guest.node === node)) > free,
    );
  return (
    <>
      <p className="ry-subtle">
        {t('reclaim.estimate', { retained, size: format.bytes(neededBy(guests)) })}{' '}
        {isDeduplicated ? t('reclaim.estimateChanges', { share: format.percent(changedShare) }) : null}
      </p>
      {tooSmall ? (
        <Alert
          isInline
          isPlain
          variant="warning"
          title={t('reclaim.mayNotFit', { free: format.bytes(tooSmall.free), node: tooSmall.node ?? '' })}
        />
      ) : null}
    </>
  );
}
