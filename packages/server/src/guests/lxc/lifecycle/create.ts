/** Creating a container: its volumes, the template unpacked into them, the first set-up, the stored configuration. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { lxcMountKeys, lxcNetFields, lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { stagedFileUndo } from '../../../storage/uploads/undos.ts';
import { mustWaitFor } from '../../../storage/waiting-for-space.ts';
import type { ConfigChange } from '../../core/config/config-change.ts';
import { newConfigFile } from '../../core/config/config-file.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import { readGuest, writeGuest } from '../../core/guest-store.ts';
import { approveScript } from '../../core/hookscript.ts';
import { requireLxcConfig } from '../config.ts';
import { volumeOf } from '../config-change.ts';
import { idRanges } from '../ids.ts';
import { completeNetDevice, parseNetDevice } from '../net-device.ts';
import { detectSystem } from '../setup/detect.ts';
import { ContainerTree } from '../setup/tree.ts';
import type { ContainerProgram } from '../template/oci-program.ts';
import { unpackTemplate } from '../template/unpack.ts';
import { withMounted } from '../volumes/task-mount.ts';
import { formatVolume, newVolumeRequest, parseVolume } from '../volumes/volume-value.ts';
import { prepareVolume, type VolumeOwner } from '../volumes/volumes.ts';
import { setUpInside } from './run-setup.ts';

export interface CreateOptions {
  readonly change: ConfigChange;
  /** Path of the template, or of a backup. */
  readonly archive: string;
  /** The files of a backup that is no archive, as tar has them. */
  readonly content?: AsyncIterable<Buffer> | undefined;
  /** See UnpackOptions. */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
  readonly ignoresErrors?: boolean | undefined;
  /** It is a backup: the system in it stays as it is. */
  readonly restores?: boolean;
  /** For volumes that say a size and no storage. */
  readonly storage?: string | undefined;
  readonly password?: string | undefined;
  readonly sshKeys?: string | undefined;
}

/** Fills a claimed VMID. Everything made on the way is registered for undo. */
export async function createContainer(
  services: GuestServices,
  vmid: number,
  options: CreateOptions,
  context: ChangeContext,
): Promise<void> {
  const values = await makeContainer(services, vmid, options, context);
  const claimed = readGuest(services.store, 'lxc', services.settings.node, vmid);
  await writeGuest(services.store, claimed, newConfigFile(values), 'create');
}

/** Makes the container's volumes and what is in them; the configuration that is to be stored. */
export async function makeContainer(
  services: GuestServices,
  vmid: number,
  options: CreateOptions,
  context: ChangeContext,
): Promise<Record<string, string>> {
  const values = withDefaults(services, options);
  if (values.hookscript !== undefined) await approveScript(services, values.hookscript);
  const ids = idRanges(requireLxcConfig(withoutVolumes(values), vmid));
  if (ids.length === 0) {
    context.warn(
      msg(
        'lxc.createdPrivileged',
      )`the container is privileged: root in the container is also root on this node; prefer unprivileged=1`,
    );
  }
  const owner: VolumeOwner = { services, vmid, ids };
  for (const key of ['rootfs', ...lxcMountKeys]) {
    const text = values[key];
    if (text !== undefined) values[key] = await prepareVolume(owner, key, text, context);
    context.signal.throwIfAborted();
  }
  await fill(owner, values, options, context);
  return values;
}

/** What is in the template, and the first set-up, into its mounted volumes. */
async function fill(
  owner: VolumeOwner,
  values: Record<string, string>,
  options: CreateOptions,
  context: ChangeContext,
): Promise<void> {
  const { services, vmid, ids } = owner;
  const { archive, content, pace, ignoresErrors, restores = false } = options;
  await withMounted(owner, values, context, async (root) => {
    const { program } = await unpackTemplate({
      archive,
      ...(content ? { content } : {}),
      pace,
      ignoresErrors,
      // The configuration that backups carry.
      exclude: restores ? ['./etc/vzdump', 'etc/vzdump'] : [],
      root,
      ids,
      scratch: services.paths.run,
      onScratch: (path) => context.undo(stagedFileUndo, { path }),
      signal: context.signal,
      mustWait: mustWaitFor(services.storage, storagesIn(values)),
      onProgress: (fraction) => context.progress?.(fraction, msg('lxc.extracting')`extracting`),
      log: (line) => context.log(line),
    });
    if (restores) return;
    if (program) takeProgram(values, program);
    const found = detectSystem(new ContainerTree(root, ids));
    values.ostype ??= found.ostype;
    values.arch ??= found.arch ?? 'amd64';
    const config = requireLxcConfig(values, vmid);
    const { password, sshKeys } = options;
    await setUpInside({
      vmid,
      root,
      ids,
      config,
      password,
      sshKeys,
      made: 'new',
      log: (line) => context.log(line),
      onNoLogin: () => context.log(noLogin(vmid)),
    });
  });
}

/** Storages of the container's volumes. */
const storagesIn = (values: Readonly<Record<string, string>>): string[] =>
  ['rootfs', ...lxcMountKeys].flatMap((key) => {
    const volid = volumeOf(key, values[key] ?? '');
    return volid === undefined ? [] : [parseVolumeId(volid).storage];
  });

const noLogin = (vmid: number): Text =>
  msg(
    'lxc.noLogin',
  )`No login to CT ${vmid} is possible: its root user has neither a password nor an SSH key. Set a password with 'pct exec ${vmid} -- passwd' once it runs.`;

/** An OCI image says what runs in the container; what the caller has said goes before it. */
function takeProgram(values: Record<string, string>, { entrypoint, env, lxc }: ContainerProgram): void {
  if (values.entrypoint === undefined && entrypoint !== undefined) values.entrypoint = entrypoint;
  // Nothing in it sets up its network devices, unless it has an init system.
  if (values.entrypoint !== undefined && values.entrypoint !== '/sbin/init') {
    for (const key of lxcNetKeys) {
      const text = values[key];
      if (text !== undefined) values[key] = managedByNode(key, text);
    }
  }
  if (values.env === undefined && env !== undefined) values.env = env;
  const lines = lxc.map(([key, value]) => `${key}: ${value}`);
  if (lines.length > 0) values.lxc = [...(values.lxc ? [values.lxc] : []), ...lines].join('\n');
}

function managedByNode(key: string, text: string): string {
  const device = parseNetDevice(key, text);
  return formatPropertyString(lxcNetFields, { 'host-managed': true, ...device });
}

/** The configuration as it is going to be stored, volumes still as the caller has asked for them. */
function withDefaults(services: GuestServices, { change, storage }: CreateOptions): Record<string, string> {
  const values: Record<string, string> = { memory: '512', swap: '512', unprivileged: '1', ...change.set };
  values.rootfs ??= `${storage ?? 'local'}:${defaultRootSize}`;
  values.rootfs = withStorage(values.rootfs, storage);
  for (const key of lxcNetKeys) {
    const text = values[key];
    if (text !== undefined) values[key] = completeNetDevice(key, text, services.store);
  }
  return values;
}

/** GiB of a root file system for which nobody gave a size. */
const defaultRootSize = 4;

/** `rootfs=8` is a size alone; the storage comes from the parameter of that name. */
function withStorage(text: string, storage = 'local'): string {
  const value = parseVolume('rootfs', text);
  return /^\d+(\.\d+)?$/.test(value.volume)
    ? formatVolume('rootfs', { ...value, volume: `${storage}:${value.volume}` })
    : text;
}

const withoutVolumes = (values: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(values).filter(([key]) => key !== 'rootfs' && !/^mp\d+$/.test(key)));

/** Storages that get new volumes: for the check of rights and of room before the task. */
export function storagesOf(change: ConfigChange, storage: string | undefined): string[] {
  const asked = ['rootfs', ...lxcMountKeys].flatMap((key) => {
    const text =
      change.set[key] ?? (key === 'rootfs' ? `${storage ?? 'local'}:${defaultRootSize}` : undefined);
    if (text === undefined) return [];
    return (
      newVolumeRequest(parseVolume(key, key === 'rootfs' ? withStorage(text, storage) : text))?.storage ?? []
    );
  });
  return [...new Set(asked)];
}

/** Refuses what is no template before a task is made. */
export async function demandTemplate(services: GuestServices, volid: string): Promise<void> {
  const volume = await services.storage.info(volid);
  if (volume.content === 'vztmpl') return;
  throw new RyokanError(
    'parameter',
    volume.content === 'backup'
      ? msg('lxc.backupAsTemplate')`'${volid}' is a backup. Restore it with pct restore.`
      : msg(
          'lxc.notTemplate',
        )`'${volid}' has the content type '${volume.content}'. Choose a container template (vztmpl).`,
    { context: { key: 'ostemplate' } },
  );
}
