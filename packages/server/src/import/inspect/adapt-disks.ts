/** Attaches the disks to a controller for which both the system and the firmware have a driver. */

import { uefiBootsFrom } from '@ryokan/api/start-obstacles.ts';
import { msg } from '@ryokan/api/text.ts';
import { formatDrive, isCdrom, isCloudInit, salvageDrive } from '../../guests/qemu/drive-value.ts';
import { slotCounts } from '../drives.ts';
import { type Controller, controllers, type SystemFacts } from './facts.ts';
import type { Findings } from './findings.ts';

type Config = Readonly<Record<string, string>>;

const models: Readonly<Record<Controller, { bus: keyof typeof slotCounts; scsihw?: string; label: string }>> =
  {
    'virtio-scsi': { bus: 'scsi', scsihw: 'virtio-scsi-single', label: 'VirtIO SCSI' },
    ahci: { bus: 'sata', label: 'SATA' },
    pvscsi: { bus: 'scsi', scsihw: 'pvscsi', label: 'PVSCSI' },
    piix: { bus: 'ide', label: 'IDE' },
    lsi: { bus: 'scsi', scsihw: 'lsi', label: 'LSI 53C895A' },
    megasas: { bus: 'scsi', scsihw: 'megasas', label: 'MegaRAID SAS' },
    'virtio-blk': { bus: 'virtio', label: 'VirtIO Block' },
  };

/** Returns the keys of the hard disks, with those in the boot order first. */
export function diskKeys(config: Config): string[] {
  const order = config.boot?.match(/[a-z]{3,6}\d{1,2}/g) ?? [];
  return [...new Set([...order, ...Object.keys(config)])].filter((key) => {
    const drive = /^(?:ide|sata|scsi|virtio)\d+$/.test(key) && salvageDrive(key, config[key] ?? '');
    return drive && !isCdrom(drive) && !isCloudInit(drive);
  });
}

function controllerOf({ machine = '', scsihw = 'lsi' }: Config, key: string): Controller {
  if (key.startsWith('virtio')) return 'virtio-blk';
  // The IDE slots of q35 belong to its SATA controller.
  if (!key.startsWith('scsi')) return key.startsWith('ide') && !machine.includes('q35') ? 'piix' : 'ahci';
  if (scsihw.startsWith('virtio')) return 'virtio-scsi';
  return scsihw === 'pvscsi' || scsihw === 'megasas' ? scsihw : 'lsi';
}

export function adaptDisks(findings: Findings, system: SystemFacts): void {
  const { config, overridden } = findings;
  const { bootsFrom, mountedDevices = [] } = system;
  for (const device of mountedDevices.filter((path) => !path.startsWith('/dev/sd')))
    if (!(device.startsWith('/dev/vd') && 'virtio0' in config))
      findings.warn(
        undefined,
        msg`[inspect.deviceInFstab] /etc/fstab mounts '${device}', which has another name here. Replace it with the UUID of the file system before the import.`,
      );
  const disks = diskKeys(config);
  const needed = system.disk === undefined ? disks : [system.disk];
  const [first] = needed;
  if (!bootsFrom || first === undefined) return;
  findings.settled.add('controller');
  const lacking = needed.find((key) => !bootsFrom.includes(controllerOf(config, key)));
  const { label } = models[controllerOf(config, lacking ?? first)];
  if (lacking === undefined)
    return findings.inform(first, msg`[inspect.hasDriver] The system has a boot driver for ${label}.`);
  const isFixed = ['scsihw', 'boot', ...disks].some((key) => overridden.includes(key));
  const target = controllers.find((one) => bootsFrom.includes(one) && isUsable(config, one, system));
  if (!target || isFixed) return findings.warn(lacking, missingDriver(system, label));
  moveDisks(findings, target);
  const moves = [...findings.moves].map((pair) => pair.join(' → ')).join(', ');
  findings.inform(
    lacking,
    msg`[inspect.disksMoved] The system has no boot driver for ${label}, so the disks are attached to ${models[target].label} (${moves}).`,
  );
}

const missingDriver = ({ family }: SystemFacts, label: string) =>
  family === 'windows'
    ? msg`[inspect.noWindowsDriver] Windows has no active boot driver for ${label}, and will not boot. Run prepare-windows.ps1 in the guest just before its last shutdown.`
    : msg`[inspect.noLinuxDriver] The initramfs has no driver for ${label}, so the guest will not boot. Before the import, add the modules ahci, virtio_pci and virtio_scsi, for example with 'dracut --force --no-hostonly'.`;

function freeSlots(config: Config, bus: keyof typeof slotCounts): string[] {
  const disks = diskKeys(config);
  const slots = Array.from({ length: slotCounts[bus] }, (_, index) => `${bus}${index}`);
  return slots.filter((key) => !(key in config) || disks.includes(key));
}

function isUsable(config: Config, controller: Controller, { mountedDevices = [] }: SystemFacts): boolean {
  const { bus, scsihw } = models[controller];
  if (scsihw !== undefined && config.bios === 'ovmf' && !uefiBootsFrom(scsihw)) return false;
  if (controller === 'piix' && controllerOf(config, 'ide0') !== 'piix') return false;
  if (bus === 'virtio' && mountedDevices.some((path) => path.startsWith('/dev/sd'))) return false;
  return freeSlots(config, bus).length >= diskKeys(config).length;
}

/** All disks move, so that they keep their order. */
function moveDisks({ config, moves }: Findings, controller: Controller): void {
  const { bus, scsihw } = models[controller];
  const slots = freeSlots(config, bus);
  const moved = diskKeys(config).map((key, index) => {
    const [slot = key, drive] = [slots[index], salvageDrive(key, config[key] ?? '')];
    moves.set(key, slot);
    // Other options may not exist on the new bus.
    const { file = '', size } = drive ?? {};
    return [slot, formatDrive(slot, size === undefined ? { file } : { file, size })] as const;
  });
  for (const key of moves.keys()) delete config[key];
  Object.assign(config, Object.fromEntries(moved), scsihw ? { scsihw } : {});
  if (config.boot) config.boot = config.boot.replace(/[a-z]{3,6}\d{1,2}/g, (key) => moves.get(key) ?? key);
}
