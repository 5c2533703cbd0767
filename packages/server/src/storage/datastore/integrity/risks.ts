/** Describes the settings of a bucket that harm backups or keep their space billed, and checks for them. */
import { msg, type Text } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { type Finding, finding, type HealthCheck } from '../../../host/health-check.ts';
import { isOn, storageConfigPath } from '../../core/config/storage-config.ts';
import type { StorageManager } from '../../core/manager.ts';
import type { StorageRisk } from '../datastore.ts';

function describeRisk(
  risk: StorageRisk,
  storage: string,
): { readonly severity: Finding['severity']; readonly text: Text; readonly remedy: Text } {
  switch (risk.kind) {
    case 'expiry':
      return {
        severity: 'danger',
        text: msg`[health.bucketExpiry] The lifecycle rule '${risk.rule}' expires objects in the bucket of storage '${storage}'. This also destroys new backups, because they share unchanged data with old ones.`,
        remedy: msg`[health.bucketExpiryRemedy] Remove the expiration of current objects from the rule, and set a retention on the storage instead.`,
      };
    case 'archive':
      return {
        severity: 'warning',
        text: msg`[health.bucketArchive] The bucket of storage '${storage}' moves objects to the storage class ${risk.storageClass}. Backups cannot be restored from there, and new ones must upload that data again.`,
        remedy: msg`[health.bucketArchiveRemedy] Remove the transition from the bucket's lifecycle rules, or choose a class with instant access. Move the archived objects back with the tools of the service.`,
      };
    case 'versions':
      return {
        severity: risk.isCertain ? 'warning' : 'info',
        text: msg`[health.bucketVersions] The bucket of storage '${storage}' has versioning enabled, and no lifecycle rule is known to delete old versions. The data of removed backups stays billed.`,
        remedy: msg`[health.bucketVersionsRemedy] Add a lifecycle rule that deletes only noncurrent versions, for example after 30 days.`,
      };
  }
}

/** Returns the risk and its remedy for a task log. */
export function riskLine(risk: StorageRisk, storage: string): Text {
  const { text, remedy } = describeRisk(risk, storage);
  return msg`[backup.storageRisk] ${text} ${remedy}`;
}

/** Runs rarely, because services charge for requests. Each backup job checks too. */
export function bucketSettingsCheck(
  store: Pick<ConfigStore, 'get'>,
  storages: Pick<StorageManager, 'configs' | 'driver'>,
): HealthCheck {
  /** Subjects of the buckets that did not respond, which `storage-availability` reports. */
  let skipped = new Set<string | undefined>();
  const findingsOf = async (storage: string): Promise<Finding[]> => {
    const risks = (await (await storages.driver(storage)).datastore?.risks?.()) ?? [];
    return risks.map((risk) => {
      const { severity, text, remedy } = describeRisk(risk, storage);
      const details = { subject: `storage/${storage}` as const, remedy, isShared: true };
      return finding(`storage-${storage}-${risk.kind}`, severity, text, details);
    });
  };
  return {
    id: 'bucket-settings',
    intervalMs: 6 * 3_600_000,
    inputs: () => String(store.get(storageConfigPath)?.revision),
    canCheck: ({ subject }) => !skipped.has(subject),
    async run() {
      const buckets = storages
        .configs()
        .filter(({ type, properties }) => type === 's3' && !isOn(properties.disable));
      const results = await Promise.all(
        buckets.map(({ storage }) => findingsOf(storage).catch(() => undefined)),
      );
      skipped = new Set(
        buckets.filter((_, index) => !results[index]).map(({ storage }) => `storage/${storage}`),
      );
      return results.flatMap((findings) => findings ?? []);
    },
  };
}
