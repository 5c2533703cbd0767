/** Adds, changes and removes metric servers. A section and its credential change in one transaction. */
import { digestMismatch, ParameterError, RyokanError, textOf } from '@ryokan/api/errors.ts';
import type { MetricServerType } from '@ryokan/api/methods/cluster/metric-servers.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { rootUser } from '../../access/user-config.ts';
import {
  formatSections,
  parseSections,
  type Section,
  sectionsDigest,
  withValues,
} from '../../config-store/documents/section-document.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import { type ConfigStore, update } from '../../config-store/store.ts';
import type { EgressPolicy } from '../../host/net/egress-policy.ts';
import {
  credentialKeys,
  credentialOf,
  credentialPath,
  fieldsOf,
  isDisabled,
  publicOptions,
  reachKey,
  requireMetricServer,
  type ServerSection,
  statusCfg,
} from './config.ts';
import { exporterOf } from './exporters.ts';

export interface ServerChange {
  readonly values: Readonly<Record<string, string | number | boolean | undefined>>;
  readonly removed?: readonly string[];
  readonly digest?: string | undefined;
  readonly author: string;
  /** The egress policy of the author. */
  readonly reach: EgressPolicy;
}

interface StoredServer {
  readonly section: ServerSection;
  readonly credential: string | undefined;
}

export function createMetricServer(
  store: ConfigStore,
  id: string,
  type: MetricServerType,
  change: ServerChange,
): Promise<void> {
  return testAndSave(
    store,
    () => {
      if (parseSections(store.get(statusCfg)?.text ?? '').some((section) => section.id === id))
        throw new RyokanError('exists', msg`[metrics.serverExists] Metric server '${id}' already exists`);
      return applyChange({ section: { type, id, lines: [] }, credential: undefined }, change);
    },
    change.author,
  );
}

export function updateMetricServer(store: ConfigStore, id: string, change: ServerChange): Promise<void> {
  return testAndSave(
    store,
    () => {
      if (change.digest !== undefined && change.digest !== sectionsDigest(store, statusCfg))
        throw digestMismatch();
      const section = requireMetricServer(store, id);
      const next = applyChange({ section, credential: credentialOf(store, section) }, change);
      assertCredentialStays(section, next, change);
      return next;
    },
    change.author,
  );
}

export async function removeMetricServer(store: ConfigStore, id: string, author: string): Promise<void> {
  const edit = (text = '') => {
    requireMetricServer(store, id);
    return formatSections(
      parseSections(text).filter((section) => section.id !== id),
      text,
    );
  };
  await update(store, statusCfg, edit, {
    author,
    relatedWrites: () => [{ path: credentialPath(id), text: null }],
  });
}

/** Calls `plan` again for the commit, because the configuration may change during the connection test. */
async function testAndSave(store: ConfigStore, plan: () => StoredServer, author: string): Promise<void> {
  let server = plan();
  await testConnection(server);
  const edit = (text = '') => {
    server = plan();
    const sections: Section[] = parseSections(text);
    const index = sections.findIndex(({ id }) => id === server.section.id);
    sections[index < 0 ? sections.length : index] = server.section;
    return formatSections(sections, text);
  };
  const relatedWrites = () => [{ path: credentialPath(server.section.id), text: server.credential ?? null }];
  await update(store, statusCfg, edit, { author, relatedWrites });
}

async function testConnection({ section, credential }: StoredServer): Promise<void> {
  const exporter = exporterOf(section, credential);
  if (isDisabled(section) || skipInDryRun(`tests the connection to metric server '${section.id}'`)) return;
  try {
    await exporter.test();
  } catch (cause) {
    if (cause instanceof RyokanError && cause.code === 'forbidden') throw cause;
    throw new RyokanError(
      'failed',
      msg`[metrics.testFailed] the connection test of metric server '${section.id}' failed: ${textOf(cause)}. Check its address and protocol, or save it as disabled`,
      { cause },
    );
  }
}

function applyChange({ section, credential }: StoredServer, change: ServerChange): StoredServer {
  assertValidChange(section.type, change);
  const lines: Record<string, string[] | undefined> = {};
  for (const key of change.removed ?? []) lines[key] = undefined;
  for (const [key, value] of Object.entries(change.values)) {
    const text = String(typeof value === 'boolean' ? Number(value) : (value ?? '')).trim();
    lines[key] = text === '' ? undefined : [text];
  }
  lines[reachKey] = change.reach === 'any' ? undefined : [change.reach];
  const key = credentialKeys[section.type];
  const next = key !== undefined && Object.hasOwn(lines, key) ? lines[key]?.[0] : credential;
  if (key !== undefined) lines[key] = undefined;
  return { section: { ...withValues(section, lines), type: section.type }, credential: next };
}

/** Keeps a user from sending the stored credential to another destination. root@pam can read it anyway. */
function assertCredentialStays(
  before: ServerSection,
  next: StoredServer,
  { values, author }: ServerChange,
): void {
  const key = credentialKeys[before.type];
  if (key === undefined || next.credential === undefined || values[key] !== undefined || author === rootUser)
    return;
  const [old, now] = [endpointOf(before), endpointOf(next.section)];
  if (old.address === now.address && (old.isExposed || !now.isExposed)) return;
  throw new ParameterError({
    [key]: msg`[metrics.secretForNewServer] the stored value is not sent to a new address or over a less secure connection. Enter it again, or delete it`,
  });
}

function endpointOf(section: ServerSection) {
  const options = publicOptions(section);
  const isPlain = (options.influxdbproto ?? options['otel-protocol']) === 'http';
  const isUnverified = /^(?:0|no|off|false)$/i.test(
    String(options['verify-certificate'] ?? options['otel-verify-ssl']),
  );
  const path = options['api-path-prefix'] ?? options['otel-path'] ?? '';
  return { address: `${options.server} ${options.port} ${path}`, isExposed: isPlain || isUnverified };
}

function assertValidChange(type: MetricServerType, { values, removed = [] }: ServerChange): void {
  const errors: Record<string, AnyText> = {};
  const isOption = (key: string) => Object.hasOwn(fieldsOf(type), key);
  const notOfType = (key: string) => msg`[metrics.notOfType] '${key}' is not an option of the type ${type}`;
  for (const key of Object.keys(values)) if (!isOption(key)) errors[key] = notOfType(key);
  for (const key of removed) {
    if (!isOption(key)) errors.delete = notOfType(key);
    else if (key === 'server' || key === 'port')
      errors.delete = msg`[metrics.requiredOption] unable to delete required option '${key}'`;
    else if (Object.hasOwn(values, key))
      errors.delete = msg`[metrics.setAndDelete] cannot set and delete '${key}' at the same time`;
  }
  if (typeof values.token === 'string' && /[^ -~]/.test(values.token.trim()))
    errors.token = msg`[metrics.invalidHeader] contains a character that is not allowed in an HTTP header`;
  if (Object.keys(errors).length > 0) throw new ParameterError(errors);
}
