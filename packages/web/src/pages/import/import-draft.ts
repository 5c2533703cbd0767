/**
 * State of the import form: the user's choices on top of the detected settings. The functions are pure, so
 * that they can be tested without a browser.
 */

import { type ImportChoices, type ImportMetadata, planImport } from '@ryokan/api/import-plan.ts';
import { qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import type { AnyText } from '@ryokan/api/text.ts';
import { validate } from '@ryokan/api/validate.ts';

export interface DiskChoice {
  readonly use: boolean;
  readonly storage: string;
  /** Disk format, or an empty string for the storage's default. */
  readonly format: string;
}

export interface NetChoice {
  readonly use: boolean;
  /** Bridge name, or an empty string for user-mode networking. */
  readonly bridge: string;
  readonly model: string;
}

export interface ImportDraft {
  readonly vmid: string;
  readonly name: string;
  readonly cores: string;
  /** Memory size in MiB. */
  readonly memory: string;
  readonly bios: string;
  /** Includes the EFI disk, which applies only with UEFI. */
  readonly disks: Readonly<Record<string, DiskChoice>>;
  readonly nets: Readonly<Record<string, NetChoice>>;
  readonly newMacs: boolean;
  readonly prepareVirtio: boolean;
  readonly start: boolean;
}

/**
 * Returns a default draft that can be submitted as is. It imports all devices, using the first storage and
 * the first bridge.
 */
export function draftOf(
  metadata: ImportMetadata,
  first: { readonly vmid: string; readonly storage: string; readonly bridge: string },
): ImportDraft {
  const args = metadata['create-args'] as Readonly<Record<string, unknown>>;
  const all = <T>(keys: readonly string[], make: (key: string) => T) =>
    Object.fromEntries(keys.map((key) => [key, make(key)]));
  const netKeys = Object.keys(metadata.net);
  return {
    vmid: first.vmid,
    name: String(args.name ?? ''),
    cores: String(args.cores ?? 2),
    memory: String(args.memory ?? 2048),
    bios: String(args.bios ?? 'seabios'),
    disks: all([...Object.keys(metadata.disks), 'efidisk0'], () => ({
      use: true,
      storage: first.storage,
      format: '',
    })),
    nets: all(netKeys.length > 0 ? netKeys : ['net0'], (key) => ({
      use: netKeys.length > 0,
      bridge: first.bridge,
      model: metadata.net[key]?.model ?? 'virtio',
    })),
    newMacs: false,
    prepareVirtio: false,
    start: false,
  };
}

/** Returns the parameters for the API call that creates the VM. */
export function importParams(
  node: string,
  metadata: ImportMetadata,
  draft: ImportDraft,
): Record<string, string> {
  const choices: ImportChoices = {
    vmid: draft.vmid.trim(),
    storage: '',
    disks: Object.fromEntries(
      Object.entries(draft.disks).map(([key, { use, storage, format }]) => [
        key,
        { skip: !use, storage, format },
      ]),
    ),
    nets: Object.fromEntries(
      Object.entries(draft.nets).map(([key, { use, bridge, model }]) => [key, { skip: !use, bridge, model }]),
    ),
    bios: draft.bios,
    newMacs: draft.newMacs,
    prepareVirtio: draft.prepareVirtio,
    options: {
      cores: draft.cores.trim(),
      memory: draft.memory.trim(),
      ...(draft.name.trim() === '' ? {} : { name: draft.name.trim() }),
      ...(draft.start ? { start: 1 } : {}),
    },
  };
  return { node, ...planImport(metadata, choices) };
}

/** Validates the draft against the API schema and returns the errors by parameter name. */
export function problemsOf(
  node: string,
  metadata: ImportMetadata,
  draft: ImportDraft,
): Readonly<Record<string, AnyText>> {
  return validate(qemuCreate.params, importParams(node, metadata, draft)).errors ?? {};
}
