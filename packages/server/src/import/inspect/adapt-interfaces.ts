/** Matches the guest's network settings with the VM's network devices, and gives the devices the expected names. */
import { msg } from '@ryokan/api/text.ts';
import {
  formatInterfaceNames,
  namingHardware,
  parseInterfaceNames,
} from '../../guests/qemu/command-line/interface-names.ts';
import type { InterfaceSettings, SystemFacts } from './facts.ts';
import type { Findings } from './findings.ts';

const option = 'interface-names';
// A collator at this level would load 3 MB of ICU into every process.
const inOrder = (a: string, b: string): number => a.localeCompare(b, 'en', { numeric: true });
/** Matches the names that udev derives from the place of a device. */
const hardwareName = /^en[ops]\d/;

export const netKeys = (config: Readonly<Record<string, string>>): string[] =>
  Object.keys(config)
    .filter((key) => /^net\d+$/.test(key))
    .sort(inOrder);

export function adaptInterfaces(findings: Findings, system: SystemFacts): void {
  const { interfaces, hasPredictableNames } = system;
  const { config } = findings;
  // Without settings, the guest uses DHCP or a network manager that this module does not know.
  if (interfaces.length === 0) return;
  findings.settled.add('interfaces');
  const names = parseInterfaceNames(config[option]);
  const isFixed = findings.overridden.includes(option);
  const assigned = assign(config, interfaces, names);
  for (const [key, { name, mac, addresses }] of assigned) {
    findings.addresses.set(key, addresses);
    const label = [name, addresses.length > 0 && `(${addresses.join(', ')})`].filter(Boolean).join(' ');
    // A guest that knows the MAC address renames the device itself.
    const needsName = name !== undefined && hardwareName.test(name) && (!mac || namingHardware(name));
    // On Hyper-V and Xen, udev keeps `eth0` because the device is not a PCI device. On VMware it is one, as it is here.
    if (hasPredictableNames && !mac && /^eth\d/.test(name ?? '') && !names.has(key)) {
      findings.warn(
        key,
        msg`[inspect.kernelName] The interface ${label} will probably get another name here, and lose its settings. Before the import, add net.ifnames=0 to the guest's kernel command line.`,
      );
    } else if (!needsName) {
      findings.inform(
        key,
        msg`[inspect.settingsApply] The guest's network settings still apply: ${label || 'DHCP'}`,
      );
    } else if (isFixed ? names.get(key) === name : namingHardware(name)) {
      names.set(key, name);
      findings.inform(key, msg`[inspect.nameKept] The device keeps its name in the guest: ${label}`);
    } else {
      // With a name of our choice, the warning can state it whatever the version of udev.
      if (!isFixed && !names.has(key)) names.set(key, `eno${Number(key.slice('net'.length)) + 1}`);
      findings.warn(
        key,
        msg`[inspect.nameChanges] The interface ${label} is called ${names.get(key) ?? '?'} here, so its settings no longer apply. Change its name in the guest's network settings, or match it by its MAC address.`,
      );
    }
  }
  if (!isFixed && names.size > 0) config[option] = formatInterfaceNames(names);
  const matched = [...assigned.values()];
  for (const { name, mac } of interfaces.filter((settings) => !matched.includes(settings)))
    if (netKeys(config).some((key) => !assigned.has(key)) && (mac || hardwareName.test(name ?? '')))
      findings.warn(
        undefined,
        msg`[inspect.settingsUnused] The guest has network settings for ${[name, mac].filter(Boolean).join(' ')}, which matches none of the VM's devices.`,
      );
}

/** Returns the settings of each device. `slotNames` are the names that follow from VMware's PCI slots. */
function assign(
  config: Readonly<Record<string, string>>,
  interfaces: readonly InterfaceSettings[],
  slotNames: ReadonlyMap<string, string>,
): Map<string, InterfaceSettings> {
  const assigned = new Map<string, InterfaceSettings>();
  // Settings with an address are the more important ones if there are fewer devices than settings.
  const ranked = interfaces.toSorted((a, b) => Math.sign(b.addresses.length) - Math.sign(a.addresses.length));
  const keys = netKeys(config);
  const unused = () => ranked.filter((settings) => ![...assigned.values()].includes(settings));
  const match = (fits: (settings: InterfaceSettings, key: string) => boolean, candidates = ranked) => {
    for (const key of keys) {
      const found = candidates.find((settings) => unused().includes(settings) && fits(settings, key));
      if (found && !assigned.has(key)) assigned.set(key, found);
    }
  };
  match(({ mac }, key) => mac !== undefined && config[key]?.toUpperCase().includes(mac) === true);
  match(({ name, mac }, key) => !mac && name !== undefined && name === slotNames.get(key));
  const remaining = unused()
    .filter(({ name = '', mac }) => !mac && hardwareName.test(name))
    .slice(0, keys.length - assigned.size)
    .sort((a, b) => inOrder(a.name ?? '', b.name ?? ''));
  // Settings for another slot number were unused at the source too, and must stay so.
  match(({ name = '' }, key) => !(slotNames.has(key) && name.startsWith('ens')), remaining);
  match(({ name, mac }, key) => !mac && name === `eth${keys.indexOf(key)}`);
  match(({ name, mac }) => !mac && name === undefined);
  return assigned;
}
