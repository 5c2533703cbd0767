/**
 * Finds the lifecycle rules, storage classes and versioning of a bucket that affect a datastore. Many accounts may not
 * read the configuration of their bucket, so the headers of a stored chunk are consulted too.
 */
import type { StorageRisk } from '../datastore.ts';
import type { S3Client } from './client.ts';
import { backupFolders, chunksFolder } from './layout.ts';
import {
  archiveClassOf,
  isArchiveClass,
  type LifecycleRule,
  parseLifecycle,
  parseVersioning,
} from './responses.ts';

type Client = Pick<S3Client, 'configuration' | 'headers' | 'listPages'>;

export async function findBucketRisks(client: Client, prefix: string): Promise<StorageRisk[]> {
  const [lifecycle, versioning, sample] = await Promise.all([
    client.configuration('lifecycle').then(parseLifecycle, () => undefined),
    client.configuration('versioning').then(parseVersioning, () => undefined),
    sampleChunks(client, prefix),
  ]);
  const rules = lifecycle?.filter((rule) => appliesTo(rule, prefix)) ?? [];
  const { headers = {} } = sample;
  const expiration = headers['x-amz-expiration']?.toString();
  const rule =
    rules.find(({ expiresCurrent }) => expiresCurrent)?.id ??
    (expiration?.includes('expiry-date') ? (/rule-id="([^"]*)"/.exec(expiration)?.[1] ?? '') : undefined);
  const storageClass =
    rules.flatMap(({ transitions }) => transitions).find(isArchiveClass) ??
    sample.archiveClass ??
    archiveClassOf(headers);
  const isVersioned = versioning ?? (headers['x-amz-version-id'] ?? 'null') !== 'null';
  const freesVersions = rules.some(
    (candidate) => candidate.expiresNoncurrent && (prefix + chunksFolder).startsWith(candidate.prefix),
  );
  const risks: StorageRisk[] = [];
  if (rule !== undefined) risks.push({ kind: 'expiry', rule });
  if (storageClass !== undefined) risks.push({ kind: 'archive', storageClass });
  if (isVersioned && !freesVersions) risks.push({ kind: 'versions', isCertain: lifecycle !== undefined });
  return risks;
}

/** Objects of a datastore have no tags. */
const appliesTo = (rule: LifecycleRule, prefix: string): boolean =>
  rule.isEnabled &&
  !rule.needsTag &&
  [chunksFolder, ...backupFolders]
    .map((folder) => prefix + folder)
    .some((folder) => folder.startsWith(rule.prefix) || rule.prefix.startsWith(folder));

/** Chunks are named by their hash, so the first page of their listing is a random sample. */
async function sampleChunks(client: Client, prefix: string) {
  for await (const page of client.listPages(prefix + chunksFolder)) {
    const [first] = page;
    if (!first) continue;
    const archiveClass = page.find((chunk) => chunk.archiveClass)?.archiveClass;
    return { archiveClass, headers: await client.headers(first.key) };
  }
  return {};
}
