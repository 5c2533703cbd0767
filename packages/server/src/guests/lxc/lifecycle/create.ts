/**
 * Creates a container: allocates its volumes, unpacks the template into them, runs the initial setup and
 * stores the config.
 */

import { statfs } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcMountKeys, lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { parseVolumeId, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { mustWaitFor } from '../../../storage/copy/waiting-for-space.ts';
import { foreignOwner } from '../../../storage/deletion/foreign-volumes.ts';
import type { ConfigChange } from '../../core/config/config-file.ts';
import { newConfigFile } from '../../core/config/config-file.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { readGuest, writeGuest } from '../../core/guest-store.ts';
import { approveScript } from '../../core/hookscript.ts';
import { recordCreationDefault, withNewIdentity } from '../../core/identity.ts';
import { assertNoOtherUser } from '../../core/owned-volumes.ts';
import { isApplication } from '../application/kind.ts';
import { assertVariablesSupported } from '../application/variables.ts';
import { requireLxcConfig } from '../config.ts';
import { volumeOf } from '../config-change.ts';
import { idRanges } from '../ids.ts';
import { completeNetDevice } from '../net-device.ts';
import { detectSystem } from '../setup/detect.ts';
import { needsDefaultNesting } from '../setup/nesting.ts';
import { ContainerTree } from '../setup/tree.ts';
import { programOptions } from '../template/oci-program.ts';
import { type UnpackedTemplate, type UnpackOptions, unpackTemplate } from '../template/unpack.ts';
import { withUnpackedVolumes } from '../template/unpack-once.ts';
import { withoutFilledVolumes } from '../volumes/filled-volumes.ts';
import { containerVolumes, mountedVolumes, withVolumes } from '../volumes/task-mount.ts';
import { formatVolume, newVolumeRequest, parseVolume, volumeKind } from '../volumes/volume-value.ts';
import { prepareVolume, type VolumeOwner } from '../volumes/volumes.ts';
import { assertRootHasFiles, discardUnpackedRoot } from './host-root.ts';
import { runContainerSetup } from './run-setup.ts';

export interface CreateOptions {
  readonly change: ConfigChange;
  /** Path of the template or backup archive. */
  readonly archive: string;
  /** Tar stream of the files, for a backup that is not stored as an archive file. */
  readonly content?: AsyncIterable<Buffer> | undefined;
  /** See `UnpackOptions`. */
  readonly deferred?: UnpackOptions['deferred'];
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
  readonly ignoresErrors?: boolean | undefined;
  readonly onIgnoredError?: ((line: AnyText) => void) | undefined;
  /**
   * True when restoring a backup. The defaults for new containers and the initial setup are skipped so that the
   * restored system stays unchanged. The caller is responsible for the hook script.
   */
  readonly restores?: boolean;
  /** Paths at which volumes are mounted for unpacking instead of their `mp`, by key. */
  readonly mountPaths?: Readonly<Record<string, string>>;
  /** Default storage for volumes that specify only a size. */
  readonly storage?: string | undefined;
  readonly password?: string | undefined;
  readonly sshKeys?: string | undefined;
}

/** Creates the container under an already claimed VMID. Registers an undo for everything it creates. */
export async function createContainer(
  services: GuestServices,
  vmid: number,
  options: CreateOptions,
  context: ChangeContext,
): Promise<void> {
  const values = await provisionContainer(services, vmid, options, context);
  const claimed = readGuest(services.store, 'lxc', services.settings.node, vmid);
  await writeGuest(services.store, claimed, newConfigFile(withNewIdentity(values)), 'create');
}

/** Creates and populates the container's volumes. Returns the config values to store. */
export async function provisionContainer(
  services: GuestServices,
  vmid: number,
  options: CreateOptions,
  context: ChangeContext,
): Promise<Record<string, string>> {
  const values = withDefaults(services, options);
  if (!options.restores) assertVariablesSupported(services.store, values.env);
  const root = parseVolume('rootfs', values.rootfs ?? '');
  const hasHostRoot = volumeKind(root) !== 'volume';
  if (hasHostRoot) {
    if (!options.restores) await assertRootHasFiles(root);
    context.warn(
      msg`[lxc.rootUnchanged] rootfs: '${root.volume}' is not a storage volume and is used as it is. No files, password or SSH keys are written to it`,
    );
  }
  if (values.hookscript !== undefined && !options.restores) await approveScript(services, values.hookscript);
  const ids = idRanges(requireLxcConfig(withoutVolumes(values), vmid));
  if (ids.length === 0) {
    context.log(
      msg`[lxc.createdPrivileged] the container is privileged: root in the container is also root on this node; prefer unprivileged=1`,
    );
  }
  assertUnpacksIntoOwnVolumes(
    services,
    vmid,
    values,
    options.restores ? ['rootfs', ...lxcMountKeys] : ['rootfs'],
  );
  const owner: VolumeOwner = { services, vmid, ids };
  const dataKeys = options.restores ? [] : lxcMountKeys.filter((key) => namesImage(key, values));
  const areAllNew = !hasHostRoot && containerVolumes(values).every(({ value }) => newVolumeRequest(value));
  for (const key of ['rootfs', ...lxcMountKeys]) {
    const text = values[key];
    if (text !== undefined) values[key] = await prepareVolume(owner, key, text, context);
    context.signal.throwIfAborted();
  }
  try {
    await populateVolumes(owner, values, { dataKeys, areAllNew }, options, context);
  } finally {
    if (hasHostRoot) await discardUnpackedRoot(services.paths, vmid);
  }
  return values;
}

/** Throws if the template or backup would overwrite the files in a volume that another guest owns or has attached. */
function assertUnpacksIntoOwnVolumes(
  services: GuestServices,
  vmid: number,
  values: Readonly<Record<string, string>>,
  keys: readonly string[],
): void {
  for (const key of keys) {
    const volid = volumeOf(key, values[key] ?? '') ?? '';
    const owner = foreignOwner(volid, vmid);
    if (owner !== undefined)
      throw new RyokanError(
        'parameter',
        msg`[lxc.foreignVolume] ${key}: '${volid}' belongs to guest ${owner}, and its files would be overwritten. Attach it after the container has been created`,
      );
    if (namesImage(key, values)) assertNoOtherUser(services, vmid, volid);
  }
}

/** Returns true if the option names an existing volume instead of the size of a new one. */
function namesImage(key: string, values: Readonly<Record<string, string>>): boolean {
  const volid = volumeOf(key, values[key] ?? '');
  return volid !== undefined && tryParseVolumeName(volid.slice(volid.indexOf(':') + 1))?.kind === 'image';
}

/** The members that hold the guest config in a backup. Other files in that directory are the container's own. */
const embeddedConfig = ['etc/vzdump', 'etc/vzdump/pct.conf', 'etc/vzdump/pct.fw'].flatMap((path) => [
  path,
  `./${path}`,
]);

/** Mounts the volumes, unpacks the template into them and runs the initial setup. `dataKeys` may hold user data. */
async function populateVolumes(
  owner: VolumeOwner,
  values: Record<string, string>,
  { dataKeys, areAllNew }: { readonly dataKeys: readonly string[]; readonly areAllNew: boolean },
  options: CreateOptions,
  context: ChangeContext,
): Promise<void> {
  const { services, vmid, ids } = owner;
  const { archive, content, deferred, pace, ignoresErrors, onIgnoredError, restores = false } = options;
  const all = containerVolumes(values, options.mountPaths);
  const volumes = await withoutFilledVolumes(owner, all, dataKeys, context);
  const unpack = (root: string) =>
    unpackTemplate({
      archive,
      ...(content ? { content, deferred } : {}),
      pace,
      ignoresErrors,
      onIgnoredError,
      isBackup: restores,
      exclude: restores ? embeddedConfig : [],
      root,
      ids,
      scratch: services.paths.run,
      reservations: services.storage.reservations,
      signal: context.signal,
      mustWait: mustWaitFor(services.storage, storagesIn(values)),
      onProgress: (fraction) => context.progress?.(fraction, msg`[lxc.extracting] extracting`),
      log: (line) => context.log(line),
    });
  const usesCache = areAllNew && !restores && !pace && !ignoresErrors;
  const populate = async (root: string, { program, image }: UnpackedTemplate) => {
    if (restores) return warnOfFullVolumes(vmid, root, context);
    const tree = new ContainerTree(root, ids);
    if (program) Object.assign(values, programOptions(values, program.settings, image));
    const found = detectSystem(tree);
    values.ostype ??= found.ostype;
    values.arch ??= found.arch ?? 'amd64';
    const needsNesting = !isApplication(values) && needsDefaultNesting(tree, requireLxcConfig(values, vmid));
    if (needsNesting) {
      recordCreationDefault(values, 'nesting');
      context.log(msg`[lxc.nestingEnabled] features: enabled nesting, which systemd in this template needs`);
    }
    const config = requireLxcConfig(values, vmid);
    const { password, sshKeys } = options;
    await runContainerSetup({
      vmid,
      root,
      ids,
      config,
      password,
      sshKeys,
      origin: 'new',
      scratchFolder: owner.services.paths.run,
      log: (line) => context.log(line),
      onNoLogin: () => context.log(noLogin(vmid)),
    });
  };
  if (usesCache) return withUnpackedVolumes(owner, volumes, archive, context, unpack, populate);
  const fill = async (root: string) => populate(root, await unpack(root));
  await withVolumes(owner, volumes, context, fill, { flushesEarly: restores });
}

/**
 * Large files are written by root of the node (deferred-files.ts), who can use the blocks that ext4 reserves. The container
 * then cannot write at all. All data has been restored, and a resize is much faster than a second restore, so the task only warns.
 */
async function warnOfFullVolumes(vmid: number, root: string, context: ChangeContext): Promise<void> {
  for (const point of new Set(await mountedVolumes(root)))
    if ((await statfs(point)).bavail === 0)
      context.warn(
        msg`[backup.volumeFull] the volume at '${point.slice(root.length) || '/'}' has no free space after the restore, so programs in CT ${vmid} cannot write to it. Enlarge it with 'pct resize'`,
      );
}

/** Returns the storages of the container's volumes. */
const storagesIn = (values: Readonly<Record<string, string>>): string[] =>
  ['rootfs', ...lxcMountKeys].flatMap((key) => {
    const volid = volumeOf(key, values[key] ?? '');
    return volid === undefined ? [] : [parseVolumeId(volid).storage];
  });

const noLogin = (vmid: number): Text =>
  msg`[lxc.noLogin] No login to CT ${vmid} is possible: its root user has neither a password nor an SSH key. Set a password with 'pct exec ${vmid} -- passwd' once it runs.`;

/** Returns the config values with defaults applied. The volumes are not allocated yet. */
function withDefaults(
  services: GuestServices,
  { change, storage, restores }: CreateOptions,
): Record<string, string> {
  const defaults: Record<string, string> = restores ? {} : { memory: '512', swap: '512', unprivileged: '1' };
  const values: Record<string, string> = { ...defaults, ...change.set };
  values.rootfs ??= `${storage ?? 'local'}:${defaultRootSizeGib}`;
  values.rootfs = withStorage(values.rootfs, storage);
  for (const key of lxcNetKeys) {
    const text = values[key];
    if (text !== undefined) values[key] = completeNetDevice(key, text, services.store);
  }
  return values;
}

/** Default size of the root file system. */
const defaultRootSizeGib = 4;

/** Adds the storage to a size-only value such as `rootfs=8`, using the `storage` parameter. */
function withStorage(text: string, storage = 'local'): string {
  const value = parseVolume('rootfs', text);
  return /^\d+(\.\d+)?$/.test(value.volume)
    ? formatVolume('rootfs', { ...value, volume: `${storage}:${value.volume}` })
    : text;
}

export const withoutVolumes = (values: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(values).filter(([key]) => key !== 'rootfs' && !/^mp\d+$/.test(key)));

/**
 * Returns the storages on which new volumes will be allocated. Used to check permissions and free space
 * before the task is created.
 */
export function storagesOf(change: ConfigChange, storage: string | undefined): string[] {
  const requested = ['rootfs', ...lxcMountKeys].flatMap((key) => {
    const text =
      change.set[key] ?? (key === 'rootfs' ? `${storage ?? 'local'}:${defaultRootSizeGib}` : undefined);
    if (text === undefined) return [];
    return (
      newVolumeRequest(parseVolume(key, key === 'rootfs' ? withStorage(text, storage) : text))?.storage ?? []
    );
  });
  return [...new Set(requested)];
}

/** Throws if the volume is not a container template. Runs before the task is created. */
export async function assertContainerTemplate(services: GuestServices, volid: string): Promise<void> {
  const volume = await services.storage.info(volid);
  if (volume.content === 'vztmpl') return;
  throw new RyokanError(
    'parameter',
    volume.content === 'backup'
      ? msg`[lxc.backupAsTemplate] '${volid}' is a backup. Restore it with pct restore`
      : msg`[lxc.notTemplate] '${volid}' has the content type '${volume.content}'. Choose a container template (vztmpl)`,
    { context: { key: 'ostemplate' } },
  );
}
