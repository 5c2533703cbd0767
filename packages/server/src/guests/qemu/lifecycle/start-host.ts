/**
 * Prepares the host resources that a VM needs before QEMU runs. Each step contributes fields to the
 * `QemuHost` that the command line is built from.
 */

import { readFile } from 'node:fs/promises';
import { availableParallelism, totalmem } from 'node:os';
import { join } from 'node:path';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { qemuNetKeys, qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../../config-store/documents/datacenter-options.ts';
import { recreateFile } from '../../../host/files.ts';
import { readAccelerator } from '../../../host/hardware/accelerator.ts';
import { readSettings } from '../../../host/node-settings.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import type { DeviceNeed } from '../../../storage/core/driver.ts';
import { managedPathState } from '../../../storage/hardware/san/outage.ts';
import { requireFileChain, requireVolumeChain } from '../../../storage/images/backing-chain.ts';
import { keyId } from '../../../storage/images/disk-keys.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { haGuests } from '../../core/ha-start.ts';
import { refreshCloudInitAtStart } from '../cloud-init/refresh.ts';
import { customCpuOf } from '../command-line/cpu-models.ts';
import { ovmfFiles } from '../command-line/devices/machine.ts';
import { hostDrive } from '../command-line/host-drive.ts';
import type { QemuHost, ResolvedTap, ResolvedVolume } from '../command-line/host-input.ts';
import { keylessSource } from '../confinement/keyless-source.ts';
import { type DriveValue, isCdrom, parseDrive, refersToVolume } from '../drive-value.ts';
import { slotTable } from '../firmware/slot-table.ts';
import { cpuFacts, ioUringSupport, ovmfFolder, qemuVersion } from '../qemu-facts.ts';
import { grantAccessTo, grantPortAccess, grantRenderAccess } from '../resources/device-ownership.ts';
import { hostPci, hostUsb } from '../resources/host-devices.ts';
import { hugepages } from '../resources/hugepages.ts';
import { protectNetDevices } from '../resources/net-device-firewall.ts';
import { createVmTap } from '../resources/net-device-tap.ts';
import type { VmStartContext } from '../resources/start-context.ts';
import { tpm } from '../resources/tpm.ts';
import { virtiofs } from '../resources/virtiofs.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { isMisalignedForDirectIo } from './direct-io.ts';

/**
 * Creates or looks up one resource that QEMU needs and returns its location. A step registers an undo for
 * anything it creates on the node, and `cleanUpAfter` removes the resource when the VM exits.
 */
type StartStep = (start: VmStartContext) => Promise<Partial<QemuHost>> | Partial<QemuHost>;

/** The steps run sequentially in this order. */
const steps: readonly StartStep[] = [
  nodeFacts,
  customCpuOf,
  temporaryEfiVariables,
  writeSlotTable,
  (start) => (start.isIncoming ? {} : refreshCloudInitAtStart(start)),
  volumes,
  hugepages,
  (start) => grantPortAccess(start),
  (start) => hostUsb(start),
  ({ config, user }) => grantRenderAccess(config, grantAccessTo(user.uid)),
  (start) => hostPci(start),
  protectNetDevices,
  taps,
  tpm,
  virtiofs,
];

export async function prepareQemuHost(start: VmStartContext): Promise<QemuHost> {
  const host: Record<string, unknown> = { vmid: start.vmid, startPaused: true };
  for (const step of steps) Object.assign(host, await step(start));
  return host as unknown as QemuHost;
}

/** Returns the properties and capabilities of this node and its QEMU. */
export async function nodeFacts({
  services: { paths, store },
}: Pick<VmStartContext, 'services'>): Promise<Partial<QemuHost>> {
  const { major, minor, micro } = await qemuVersion(join(paths.run, 'qemu-version'));
  const keyboard = datacenterOption(store, 'keyboard');
  return {
    accelerator: readAccelerator(join(paths.run, 'accelerator.json'), readSettings(paths).accelerator),
    qemuVersion: [major, minor],
    cpuCount: availableParallelism(),
    memoryTotal: totalmem(),
    runDir: paths.qemuRun,
    ovmfDir: ovmfFolder,
    ioUring: ioUringSupport({ major, minor, micro }),
    ...(keyboard === undefined ? {} : { keyboard }),
    ...cpuFacts(),
  };
}

/** Creates a temporary variable store for a UEFI VM without efidisk0. It lasts until the VM stops. */
async function temporaryEfiVariables(start: VmStartContext): Promise<Partial<QemuHost>> {
  const { config, user } = start;
  if (config.bios !== 'ovmf' || config.efidisk0 !== undefined) return {};
  const path = qemuRunPaths(start.services.paths, start.vmid).efiVars;
  recreateFile(path, await readFile(join(ovmfFolder, ovmfFiles(config).varsTemplate)), 0o644, user);
  return { temporaryEfiVars: path };
}

function writeSlotTable({ services, vmid, config, user }: VmStartContext): Partial<QemuHost> {
  const table = slotTable(config);
  if (table) recreateFile(qemuRunPaths(services.paths, vmid).slotTable, table, 0o644, user);
  return {};
}

async function volumes({ services, config }: VmStartContext): Promise<Partial<QemuHost>> {
  const resolved: Record<string, ResolvedVolume> = {};
  for (const key of qemuVolumeKeys) {
    const volume = config[key] === undefined ? undefined : await volumeOf(services, key, config[key]);
    if (volume) resolved[key] = volume;
  }
  return { volumes: resolved };
}

/** Like `resolveVolume`, but adds the drive key and a remedy to any error. */
async function volumeOf(
  services: GuestServices,
  key: string,
  text: string,
): Promise<ResolvedVolume | undefined> {
  try {
    return await resolveVolume(services, key, text);
  } catch (cause) {
    const code = cause instanceof RyokanError ? cause.code : 'failed';
    throw new RyokanError(
      code,
      // The volume on an offline or disabled storage is not lost, and the cause has its own remedy.
      code === 'state'
        ? msg`[qemu.volumeOffline] ${key}: ${textOf(cause)}`
        : msg`[qemu.volumeUnusable] ${key}: ${textOf(cause)}. Restore the volume, or remove '${key}' from the configuration`,
      { cause, context: { key } },
    );
  }
}

/**
 * Resolves how QEMU opens a drive's volume. Returns undefined for an empty drive. Pass `planned` if QEMU is not going to
 * open it.
 */
export async function resolveVolume(
  services: GuestServices,
  key: string,
  text: string,
  need?: DeviceNeed,
): Promise<ResolvedVolume | undefined> {
  const drive = parseDrive(key, text);
  const located = await locateVolume(services, drive, need);
  const volume = located && (await withBackingFiles(drive, located));
  if (!volume || volume.readOnly || volume.directIo === false) return volume;
  return (await isMisalignedForDirectIo(volume)) ? { ...volume, isMisaligned: true } : volume;
}

async function withBackingFiles(drive: DriveValue, volume: ResolvedVolume): Promise<ResolvedVolume> {
  const isQcow2File = volume.format === 'qcow2' && volume.source.driver === 'file';
  const backingFiles = refersToVolume(drive)
    ? await requireVolumeChain(drive.file, volume)
    : isQcow2File
      ? await requireFileChain(String(volume.source.filename))
      : [];
  return backingFiles.length === 0 ? volume : { ...volume, backingFiles };
}

async function locateVolume(
  services: GuestServices,
  drive: DriveValue,
  need?: DeviceNeed,
): Promise<ResolvedVolume | undefined> {
  if (!refersToVolume(drive)) return hostDrive(drive);
  const volume = await services.storage.info(drive.file);
  const format =
    (['qcow2', 'vmdk', 'luks'] as const).find((candidate) => candidate === volume.format) ?? 'raw';
  const { capabilities } = await services.storage.driver(parseVolumeId(drive.file).storage);
  const source = await keylessSource(
    services,
    drive.file,
    await services.storage.blockSource(drive.file),
    need,
  );
  // The frozen instance on a fenced node keeps its locks, which would prevent the failover.
  const skipsLocks =
    source.driver === 'file' &&
    haGuests(services.store).has(volume.vmid ?? 0) &&
    isShared(services.storage.config(parseVolumeId(drive.file).storage));
  return {
    source: skipsLocks ? { ...source, locking: 'off' } : source,
    format,
    ...(format === 'luks' ? { keyId: keyId(volume.vmid ?? 0) } : {}),
    ...(capabilities.directIo ? {} : { directIo: false }),
    avoidIoUring: capabilities.avoidIoUring,
    ...(source.driver === 'host_device' && managedPathState(services, drive.file)
      ? { pausesOnError: true }
      : {}),
    ...(isCdrom(drive) ? { readOnly: true } : await layersOf(services, drive.file, format)),
  };
}

/**
 * Returns the backing chain of a volume whose snapshots are separate files. Each layer gets a named node so
 * that it can be changed later.
 */
async function layersOf(
  services: GuestServices,
  volid: string,
  format: string,
): Promise<Pick<ResolvedVolume, 'layers'>> {
  const { storage, name } = parseVolumeId(volid);
  const { layers } = await services.storage.driver(storage);
  if (!layers || format !== 'qcow2') return {};
  const [, ...below] = await layers.chain(name);
  return below.length === 0 ? {} : { layers: below.map(({ source }) => source) };
}

async function taps(start: VmStartContext): Promise<Partial<QemuHost>> {
  const created: Record<string, ResolvedTap> = {};
  for (const key of qemuNetKeys) {
    const text = start.config[key];
    const tap = text === undefined ? undefined : await createVmTap(start, key, text);
    if (tap) created[key] = tap;
  }
  return { taps: created };
}
