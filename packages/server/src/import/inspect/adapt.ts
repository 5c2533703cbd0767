/** Derives a VM's hardware from the facts about its system. No repair changes the content of a disk. */
import { defaultCpu } from '@ryokan/api/import-plan.ts';
import { msg } from '@ryokan/api/text.ts';
import { adaptDisks } from './adapt-disks.ts';
import { adaptInterfaces, netKeys } from './adapt-interfaces.ts';
import type { EfiFacts, GuestFacts, SystemFacts } from './facts.ts';
import { Findings } from './findings.ts';

const maxBootEntries = 8;

export function adapt(
  config: Readonly<Record<string, string>>,
  { system, efi }: GuestFacts,
  overridden: readonly string[] = [],
): Findings {
  const findings = new Findings(config, overridden);
  if (efi && config.bios === 'ovmf') adaptLoader(findings, efi);
  if (!system) return findings;
  adaptDisks(findings, system);
  if (system.family === 'linux') adaptLinux(findings, system);
  else adaptWindows(findings, system);
  return findings;
}

export const systemText = ({ system }: GuestFacts) =>
  system
    ? msg`[inspect.system] The disks hold ${system.name}.`
    : msg`[inspect.noSystem] No Linux or Windows was found on the disks, which may be encrypted. The guest's drivers and network settings were not checked.`;

function adaptLoader(findings: Findings, { hasFallback, loaders }: EfiFacts): void {
  findings.settled.add('loader');
  const key = 'efidisk0';
  if (hasFallback)
    return findings.inform(
      key,
      msg`[inspect.fallbackLoader] The firmware finds the guest's boot loader without a boot entry.`,
    );
  if (loaders.length === 0)
    return findings.warn(
      key,
      msg`[inspect.noLoader] The EFI system partition has no boot loader, so the guest will not boot. Install one before the import.`,
    );
  findings.bootEntries.push(...loaders.slice(0, maxBootEntries));
  for (const { path } of findings.bootEntries)
    findings.inform(key, msg`[inspect.bootEntry] The firmware gets a boot entry for ${path}.`);
}

function adaptLinux(findings: Findings, system: SystemFacts): void {
  const { config, overridden } = findings;
  adaptInterfaces(findings, system);
  const isDefault = [defaultCpu, 'x86-64-v3'].includes(config.cpu ?? defaultCpu);
  if (system.needsCpuV3 && !overridden.includes('cpu') && isDefault) {
    config.cpu = 'x86-64-v3';
    findings.inform(
      'cpu',
      msg`[inspect.cpuModel] ${system.name} needs the CPU model ${config.cpu}, and gets it.`,
    );
  }
  if (system.hasLvmDiskIds)
    findings.warn(
      undefined,
      msg`[inspect.lvmDiskIds] LVM in the guest accepts only disks with their old hardware IDs, so the boot can stop at a missing volume. Delete the file /etc/lvm/devices/system.devices in the guest before the import.`,
    );
  if (system.hasVmwareCloudInit)
    findings.warn(
      undefined,
      msg`[inspect.cloudInit] cloud-init gets its data from VMware. Without that data, it can set the guest up again with new SSH host keys. Create the file /etc/cloud/cloud-init.disabled in the guest before the import.`,
    );
}

function adaptWindows(findings: Findings, system: SystemFacts): void {
  const { bootsFrom, interfaces, isHibernated, isDomainController } = system;
  if (bootsFrom) findings.settled.add('interfaces');
  else
    findings.warn(
      undefined,
      msg`[inspect.noRegistry] The boot drivers and addresses of Windows were not checked. Install the package 'libhivex-bin' on this node, and plan again.`,
    );
  const addresses = interfaces.flatMap((settings) => settings.addresses);
  const [key, ...others] = netKeys(findings.config);
  if (key !== undefined && others.length === 0) findings.addresses.set(key, addresses);
  if (key !== undefined && addresses.length > 0)
    findings.warn(
      undefined,
      msg`[inspect.windowsAddress] Windows treats its network devices as new ones, without the static address ${addresses.join(', ')}. To keep it, run prepare-windows.ps1 in the guest, as the manual describes. That script is untested.`,
    );
  if (isHibernated)
    findings.warn(
      undefined,
      msg`[inspect.hibernated] Windows is hibernated or uses Fast Startup, and cannot resume on other hardware. Run 'powercfg /h off' in the guest and shut it down again.`,
    );
  if (isDomainController)
    findings.inform(
      'vmgenid',
      msg`[inspect.domainController] The guest is a domain controller. It needs a VM generation ID to detect a rollback, so do not disable that. Never run it together with the original.`,
    );
}
