/**
 * Applies an API request to a guest config: sets, deletes and reverts keys, and tracks changes that are
 * pending until the next start. The logic is shared by all guest types. `KeySchema` supplies the
 * type-specific meaning of the keys.
 */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { PendingRows } from '@ryokan/api/methods/guests/pending-rows.ts';
import { describeErrors } from '@ryokan/api/property-parser.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { propertyStringFields, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import type { Static, TSchema } from '@ryokan/api/schema/types.ts';
import { mask, withStoredSecrets } from '@ryokan/api/secrets/secrets.ts';
import { type AnyText, msg, withTexts } from '@ryokan/api/text.ts';
import { isForeignVolume } from '../../../storage/deletion/foreign-volumes.ts';
import type { ConfigRules } from '../driver.ts';
import type { ConfigChange, ConfigProperties, GuestConfigFile, PendingSection } from './config-file.ts';
import { secretGuestFields } from './config-secrets.ts';
import { configValueText } from './config-values.ts';

/**
 * Describes the config keys of one guest type. `configChanges` builds its functions from this description.
 */
interface KeySchema extends Pick<ConfigRules, 'unusedKeys' | 'isVolumeKey' | 'volumeOf'> {
  /** Schemas of all keys that a request can set. */
  readonly fields: Readonly<Record<string, TSchema>>;
  /** Keys that take effect immediately, even while the guest is running. */
  readonly immediate: ReadonlySet<string>;
  /**
   * Like `volumeOf`, but also returns owned volumes that never become `unusedN` when detached, such as a
   * cloud-init drive.
   */
  ownVolumeOf(key: string, text: string): string | undefined;
}

/** Builds and validates a `ConfigChange` from request parameters. */
export function readChange(
  keySchema: Pick<KeySchema, 'fields'>,
  params: Readonly<Record<string, unknown>>,
): ConfigChange {
  const set: Record<string, string> = {};
  for (const key of Object.keys(keySchema.fields)) {
    const value = params[key];
    if (value !== undefined) set[key] = configValueText(value as string | number | boolean);
  }
  if (set.tags !== undefined) set.tags = [...new Set(splitList(set.tags.toLowerCase()))].sort().join(';');
  const keys = (name: string) => splitList(String(params[name] ?? ''));
  const change = { set, delete: keys('delete'), revert: keys('revert'), force: params.force === true };
  for (const key of [...change.delete, ...change.revert]) {
    if (!Object.hasOwn(keySchema.fields, key))
      throw new RyokanError('parameter', msg`[guest.unknownOption] unknown option '${key}'`, {
        context: { key },
      });
    if (key in set) {
      throw new RyokanError(
        'parameter',
        msg`[guest.setAndRemoved] '${key}' cannot be set and removed in the same call`,
        {
          context: { key },
        },
      );
    }
  }
  for (const [key, text] of Object.entries(set)) assertRequiredProperties(keySchema.fields[key], key, text);
  return change;
}

/**
 * Throws if a property is set but a property that it depends on is missing, such as a gateway without an
 * address. Only new values are checked, because stored configs may already contain such values.
 */
function assertRequiredProperties(schema: TSchema | undefined, key: string, text: string): void {
  const fields = schema && propertyStringFields(schema);
  const value = fields && readPropertyString(fields, text).value;
  if (!fields || !value) return;
  for (const [name, field] of Object.entries(fields.properties as Record<string, TSchema>)) {
    const needed = field.requires as string | undefined;
    if (needed === undefined || !(name in value) || needed in value) continue;
    const missing = msg`[parameter.requiredBy] missing property required by '${name}'`;
    throw new ParameterError({
      [key]: msg`[parameter.propertyFormat] invalid format - ${describeErrors({ [needed]: missing })}`,
    });
  }
}

/** Returns all property sets of a config: current, pending and one per snapshot. */
export function allProperties(file: GuestConfigFile): ConfigProperties[] {
  return [file.properties, file.pending.properties, ...Object.values(file.snapshots)];
}

/** Returns the functions that edit and inspect configs of one guest type. */
export function configChanges(keySchema: KeySchema) {
  /**
   * Merges a change into the config. For a running guest, keys that cannot take effect immediately go into
   * [PENDING]. Does not modify any volume. Pass `vmid` if the result will be stored: a detached volume of another
   * guest is then not kept as `unusedN`.
   */
  function mergeChange(
    file: GuestConfigFile,
    change: ConfigChange,
    running: boolean,
    vmid?: number,
  ): GuestConfigFile {
    const properties: Record<string, string> = { ...file.properties };
    const pending: Record<string, string> = { ...file.pending.properties };
    const removed: Record<string, { force: boolean }> = { ...file.pending.delete };
    for (const key of [...change.revert, ...change.delete, ...Object.keys(change.set)]) {
      delete pending[key];
      delete removed[key];
    }
    for (const key of change.delete) {
      if (!(key in properties)) continue;
      if (running && !keySchema.immediate.has(key) && !key.startsWith('unused'))
        removed[key] = { force: change.force };
      else detach(properties, key, change.force);
    }
    for (const [key, value] of Object.entries(change.set)) {
      if (!running || keySchema.immediate.has(key) || key.startsWith('unused'))
        assign(properties, key, value);
      else if (properties[key] !== value) pending[key] = value;
    }
    // If a pending new disk is dropped, its volume has already been allocated, so keep it as `unusedN`.
    for (const [key, value] of Object.entries(file.pending.properties)) {
      if (pending[key] === value || !keySchema.isVolumeKey(key)) continue;
      const volid = keySchema.volumeOf(key, value);
      if (volid !== undefined && !isReferencedIn(pending, volid)) keepUnused(properties, key, value);
    }
    dropForeignUnused(properties, { ...change.set, ...file.properties }, vmid);
    return { ...file, properties, pending: { properties: pending, delete: removed } };
  }

  /**
   * Returns the config with its pending changes applied, as after a stop and before a start. Pass
   * `only` to apply a single key while the guest is running. `vmid` is as in `mergeChange`.
   */
  function applyPending(file: GuestConfigFile, only?: string, vmid?: number): GuestConfigFile {
    const properties: Record<string, string> = { ...file.properties };
    const pending = { properties: { ...file.pending.properties }, delete: { ...file.pending.delete } };
    const due = (key: string) => only === undefined || key === only;
    for (const [key, { force }] of Object.entries(file.pending.delete).filter(([key]) => due(key))) {
      detach(properties, key, force);
      delete pending.delete[key];
    }
    for (const [key, value] of Object.entries(file.pending.properties).filter(([key]) => due(key))) {
      assign(properties, key, value);
      delete pending.properties[key];
    }
    dropForeignUnused(properties, file.properties, vmid);
    return { ...file, properties, pending };
  }

  /** Removes the `unusedN` entries for volumes of other guests, except those under the keys of `kept`. */
  function dropForeignUnused(
    properties: Record<string, string>,
    kept: ConfigProperties,
    vmid: number | undefined,
  ): void {
    if (vmid === undefined) return;
    for (const key of keySchema.unusedKeys)
      if (!(key in kept) && isForeignVolume(properties[key] ?? '', vmid)) delete properties[key];
  }

  /**
   * Sets a key. A replaced disk is kept as `unusedN`. If the new disk was listed as `unusedN`, that entry is
   * removed.
   */
  function assign(properties: Record<string, string>, key: string, value: string): void {
    const before = properties[key];
    properties[key] = value;
    if (!keySchema.isVolumeKey(key) || key.startsWith('unused')) return;
    const volid = keySchema.volumeOf(key, value);
    for (const unused of keySchema.unusedKeys) {
      if (properties[unused] !== undefined && keySchema.volumeOf(unused, properties[unused]) === volid)
        delete properties[unused];
    }
    if (before !== undefined && keySchema.volumeOf(key, before) !== volid)
      keepUnused(properties, key, before);
  }

  /** Removes a key. Its disk is kept as `unusedN` unless `force` is set. */
  function detach(properties: Record<string, string>, key: string, force: boolean): void {
    const before = properties[key];
    delete properties[key];
    if (before !== undefined && keySchema.isVolumeKey(key) && !key.startsWith('unused') && !force) {
      keepUnused(properties, key, before);
    }
  }

  function keepUnused(properties: Record<string, string>, key: string, text: string): void {
    const volid = keySchema.volumeOf(key, text);
    if (volid === undefined || isReferencedIn(properties, volid)) return;
    const free = keySchema.unusedKeys.find((unused) => !(unused in properties));
    if (!free)
      throw new RyokanError(
        'failed',
        msg`[guest.tooManyUnused] the configuration cannot hold more unused disks. Remove unused disks first`,
      );
    properties[free] = volid;
  }

  const isReferencedIn = (properties: ConfigProperties, volid: string): boolean =>
    Object.entries(properties).some(
      ([key, text]) => keySchema.isVolumeKey(key) && keySchema.ownVolumeOf(key, text) === volid,
    );

  /** Returns whether any section of the config references the volume. */
  function referencesVolume(file: GuestConfigFile, volid: string): boolean {
    return allProperties(file).some((properties) => isReferencedIn(properties, volid));
  }

  /** Returns whether a snapshot references the volume. */
  function inSnapshot(file: GuestConfigFile, volid: string): boolean {
    return Object.values(file.snapshots).some((properties) => isReferencedIn(properties, volid));
  }

  /**
   * Returns the volumes that `before` references and `after` does not. A forced removal deletes these
   * volumes.
   */
  function droppedVolumes(before: ConfigProperties, after: ConfigProperties): string[] {
    const volumes = (properties: ConfigProperties) =>
      new Set(
        Object.entries(properties)
          .filter(([key]) => keySchema.isVolumeKey(key))
          .map(([key, text]) => keySchema.ownVolumeOf(key, text))
          .filter((volid) => volid !== undefined),
      );
    const kept = volumes(after);
    return [...volumes(before)].filter((volid) => !kept.has(volid));
  }

  return { mergeChange, applyPending, referencesVolume, inSnapshot, droppedVolumes };
}

/**
 * Replaces the masks that a client has sent back with the values that they hide. Throws if there is no such value,
 * as for a new guest, which has no `file`.
 */
export function unmaskChange(change: ConfigChange, file?: GuestConfigFile): ConfigChange {
  const stored: ConfigProperties = { ...file?.properties, ...file?.pending.properties };
  const set = Object.entries(withStoredSecrets(secretGuestFields, change.set, stored));
  // A value that was only sent back is not a change, so a stored password is not hashed again.
  const changed = set.filter(([key, text]) => text === change.set[key] || text !== stored[key]);
  return { ...change, set: Object.fromEntries(changed) };
}

/** As in Proxmox VE, not even a user who may change the cloud-init password gets it with the config. */
export function shownValue(key: string, text: string): string {
  return key === 'cipassword' ? mask : text;
}

/**
 * Returns the rows of the `pending` view: one per key, plus the config digest so that a form can send it
 * back. `reasons` explains, where known, why a change could not be applied to the running guest.
 */
export function pendingRows(
  { file, digest }: { readonly file: GuestConfigFile; readonly digest: string },
  reasons: Readonly<Record<string, AnyText>> = {},
): Static<typeof PendingRows> {
  const { properties, pending } = file;
  const keys = new Set([...Object.keys(properties), ...Object.keys(pending.properties)]);
  const rows = [...keys].sort().map((key) => {
    const removal = pending.delete[key];
    return {
      key,
      ...(properties[key] === undefined ? {} : { value: shownValue(key, properties[key]) }),
      ...(pending.properties[key] === undefined ? {} : { pending: shownValue(key, pending.properties[key]) }),
      ...(removal ? { delete: removal.force ? 2 : 1 } : {}),
      ...withTexts({ reason: reasons[key] }),
    };
  });
  return [...rows, { key: 'digest', value: digest }];
}

/** Returns the properties with pending changes applied, as shown in edit forms. */
export function withPending(properties: ConfigProperties, pending: PendingSection): ConfigProperties {
  const merged: Record<string, string> = { ...properties, ...pending.properties };
  for (const key of Object.keys(pending.delete)) delete merged[key];
  return merged;
}
