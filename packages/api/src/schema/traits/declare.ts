/**
 * Declares how Ryokan treats a guest option, as part of the option's schema. An option without traits can be set only
 * by root@pam, and is dropped from boot tests and imports. Checks that depend on the value remain in the server.
 */
import type { Privilege } from '../../privileges.ts';
import { type TSchema, Type } from '../types.ts';

export interface OptionTraits {
  /** Any one of these privileges on the guest permits a change. */
  readonly privileges?: readonly Privilege[];
  /** A change also requires `Sys.Modify` on `/`. */
  readonly affectsNode?: boolean;
  /** A change to a running guest is never pending. */
  readonly immediate?: boolean;
  /** The cloud-init image of a VM is generated from the option. */
  readonly inCloudInitImage?: boolean;
  /** The temporary guest of a boot test keeps the option, so no value may reach the network or a device of the node. */
  readonly bootTest?: boolean;
  /** An untrusted source, such as an import or another site, may set the option. Default: `bootTest`. */
  readonly imported?: boolean;
  /** A clone gets the option. Default: true. */
  readonly cloned?: boolean;
  /**
   * `omit` leaves the option out of backups. `comment` stores it as a comment in the archive of a VM, because
   * Proxmox VE warns about an option that it does not know.
   */
  readonly archive?: 'omit' | 'comment';
  /** The flag of the server's cluster/features.ts that the target of a migration needs if the option is set. */
  readonly targetFlag?: string;
}

/** The key is a symbol, so that the traits appear in no serialized schema, such as the OpenAPI document. */
const traitsKey = Symbol('guest option traits');

export const declaredTraits = (schema: object): OptionTraits =>
  (schema as { readonly [traitsKey]?: OptionTraits })[traitsKey] ?? {};

/** Returns a function that declares an optional config key with the `common` traits, plus the key's `own`. */
const optionKind =
  (common: OptionTraits) =>
  <S extends TSchema>(schema: S, own: OptionTraits = {}) =>
    Type.Optional<S>({ ...schema, [traitsKey]: { ...common, ...own } });

/** An option with only the traits that it lists. */
export const option = optionKind({});
/** Tells the node how to list or manage the guest, and does not affect the guest itself. */
export const management = optionKind({ privileges: ['VM.Config.Options'], immediate: true, imported: true });
/** Affects only the guest itself. */
export const setting = optionKind({ privileges: ['VM.Config.Options'], bootTest: true });
export const processor = optionKind({ privileges: ['VM.Config.CPU'], bootTest: true });
export const memory = optionKind({ privileges: ['VM.Config.Memory'], bootTest: true });
export const virtualHardware = optionKind({ privileges: ['VM.Config.HWType'], bootTest: true });
/** Can refer to a device of the node. */
export const hostDevice = optionKind({ privileges: ['VM.Config.HWType'] });
export const disk = optionKind({ privileges: ['VM.Config.Disk'] });
export const network = optionKind({ privileges: ['VM.Config.Network'] });
export const cloudInit = optionKind({
  privileges: ['VM.Config.Cloudinit', 'VM.Config.Network'],
  immediate: true,
  inCloudInitImage: true,
  bootTest: true,
});
/** Describes the state of a config file, such as its lock or snapshot, and not the guest. */
export const state = optionKind({ archive: 'omit', cloned: false });
