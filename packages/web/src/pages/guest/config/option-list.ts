/** Defines the rows of the Options tab, with the kind and default value of each option. */
import { formatEnvFile, parseEnvFile } from '@ryokan/api/schema/images/env-file.ts';
import { isVariable } from '@ryokan/api/schema/lxc-formats.ts';
import { keyboards } from '@ryokan/api/schema/qemu-config.ts';
import type { PlainKey } from '../../../i18n/index.ts';

export interface OptionChoice {
  readonly value: string;
  /** Untranslated label, used for proper names. */
  readonly label?: string;
  readonly words?: PlainKey;
}

export type OptionKind =
  | { readonly kind: 'flag'; readonly preset: boolean }
  | {
      readonly kind: 'text';
      readonly mono?: true;
      /** Text to display when the option is unset. */
      readonly empty?: PlainKey;
    }
  | {
      readonly kind: 'choice';
      readonly choices: readonly OptionChoice[];
      /** Default value. If undefined, nothing is selected initially. */
      readonly preset?: string;
    }
  | { readonly kind: 'number'; readonly min: number; readonly max: number; readonly preset: string }
  | { readonly kind: 'boot' }
  | { readonly kind: 'startup' }
  | { readonly kind: 'check' }
  | { readonly kind: 'hotplug' }
  | { readonly kind: 'agent' }
  | { readonly kind: 'features' }
  /** A container switch. Its row has no config key of its own, and requires the permission to set `needs`. */
  | { readonly kind: 'switch'; readonly needs: string }
  | { readonly kind: 'variables' };

/** Converts a container's `env` value, which is NUL-separated, to one variable per line. */
export const variableLines = (value: string | undefined): string => formatEnvFile(value?.split('\0') ?? []);

export const variablesOf = (lines: string): string =>
  parseEnvFile(lines)
    .map(({ text }) => text)
    .join('\0');

/** Returns the first line that is not a valid `NAME=value` assignment. */
export const findInvalidVariableLine = (lines: string): string | undefined =>
  parseEnvFile(lines).find(({ text }) => !isVariable(text))?.text;

export interface OptionRow {
  readonly key: string;
  readonly label: PlainKey;
  readonly help?: PlainKey;
  readonly option: OptionKind;
  /** True if the option is read-only. */
  readonly fixed?: true;
  /** Rows of the same group are displayed together under one heading. */
  readonly group?: OptionGroup;
}

export type OptionGroup = 'general' | 'start' | 'console' | 'guest' | 'system';

/** Returns the rows for the space-separated `keys`, in that order, assigned to `group`. */
export function optionRowsInGroup(rows: readonly OptionRow[], group: OptionGroup, keys: string): OptionRow[] {
  return keys.split(' ').flatMap((key) => {
    const row = rows.find((candidate) => candidate.key === key);
    return row ? [{ ...row, group }] : [];
  });
}

export const osTypes = [
  { value: 'l26', label: 'Linux' },
  { value: 'l24', label: 'Linux 2.4' },
  { value: 'win11', label: 'Windows 11 / Server 2022, 2025' },
  { value: 'win10', label: 'Windows 10 / Server 2016, 2019' },
  { value: 'win8', label: 'Windows 8 / Server 2012' },
  { value: 'win7', label: 'Windows 7 / Server 2008 R2' },
  { value: 'wvista', label: 'Windows Vista' },
  { value: 'w2k8', label: 'Windows Server 2008' },
  { value: 'w2k3', label: 'Windows Server 2003' },
  { value: 'w2k', label: 'Windows 2000' },
  { value: 'wxp', label: 'Windows XP' },
  { value: 'solaris', label: 'Solaris' },
  { value: 'other', label: 'other' },
] as const;

export const hotplugFeatures = ['disk', 'network', 'usb', 'memory', 'cpu', 'cloudinit'] as const;
export const defaultHotplug = ['network', 'disk', 'usb'] as const;

const allRows: readonly OptionRow[] = [
  { key: 'name', label: 'column.name', option: { kind: 'text' } },
  {
    key: 'display-name',
    label: 'options.displayName',
    help: 'options.displayNameHelp',
    option: { kind: 'text' },
  },
  { key: 'tags', label: 'guest.tags', help: 'wizard.tagsHelp', option: { kind: 'text' } },
  { key: 'onboot', label: 'wizard.onboot', option: { kind: 'flag', preset: false } },
  { key: 'check', label: 'serviceCheck.title', option: { kind: 'check' } },
  { key: 'startup', label: 'options.startup', option: { kind: 'startup' } },
  { key: 'ostype', label: 'wizard.ostype', option: { kind: 'choice', choices: osTypes, preset: 'other' } },
  { key: 'boot', label: 'options.boot', option: { kind: 'boot' } },
  { key: 'agent', label: 'options.agent', help: 'wizard.agentHelp', option: { kind: 'agent' } },
  {
    key: 'protection',
    label: 'options.protection',
    help: 'options.protectionHelp',
    option: { kind: 'flag', preset: false },
  },
  {
    key: 'tablet',
    label: 'options.tablet',
    help: 'options.tabletHelp',
    option: { kind: 'flag', preset: true },
  },
  { key: 'hotplug', label: 'options.hotplug', option: { kind: 'hotplug' } },
  { key: 'acpi', label: 'options.acpi', option: { kind: 'flag', preset: true } },
  { key: 'kvm', label: 'options.kvm', help: 'options.kvmHelp', option: { kind: 'flag', preset: true } },
  { key: 'freeze', label: 'options.freeze', option: { kind: 'flag', preset: false } },
  {
    key: 'localtime',
    label: 'options.localtime',
    help: 'options.localtimeHelp',
    option: { kind: 'flag', preset: false },
  },
  {
    key: 'startdate',
    label: 'options.startdate',
    help: 'options.startdateHelp',
    option: { kind: 'text', mono: true },
  },
  {
    key: 'reboot',
    label: 'options.reboot',
    help: 'options.rebootHelp',
    option: { kind: 'flag', preset: true },
  },
  { key: 'smbios1', label: 'options.smbios', option: { kind: 'text', mono: true } },
  {
    key: 'vmgenid',
    label: 'options.generation',
    help: 'options.generationHelp',
    option: { kind: 'text', mono: true },
  },
  {
    key: 'interface-names',
    label: 'options.interfaceNames',
    help: 'options.interfaceNamesHelp',
    option: { kind: 'text', mono: true },
  },
  {
    key: 'vmstatestorage',
    label: 'options.stateStorage',
    help: 'options.stateStorageHelp',
    option: { kind: 'text', mono: true },
  },
  {
    key: 'keyboard',
    label: 'options.keyboard',
    help: 'options.keyboardHelp',
    option: { kind: 'choice', choices: keyboards.map((value) => ({ value })) },
  },
  {
    key: 'spice_enhancements',
    label: 'options.spice',
    help: 'options.spiceHelp',
    option: { kind: 'text', mono: true },
  },
  {
    key: 'hookscript',
    label: 'options.hookscript',
    help: 'options.hookscriptHelp',
    option: { kind: 'text', mono: true },
  },
  { key: 'args', label: 'options.args', help: 'options.argsHelp', option: { kind: 'text', mono: true } },
];

export const optionRows: readonly OptionRow[] = [
  ...optionRowsInGroup(allRows, 'general', 'name display-name tags ostype protection'),
  ...optionRowsInGroup(allRows, 'start', 'onboot startup check boot reboot freeze'),
  ...optionRowsInGroup(
    allRows,
    'guest',
    'agent hotplug tablet localtime startdate keyboard spice_enhancements',
  ),
  ...optionRowsInGroup(
    allRows,
    'system',
    'acpi kvm smbios1 vmgenid interface-names vmstatestorage hookscript args',
  ),
];

/**
 * Returns the default of `localtime`, which is true for Windows because it expects the hardware clock to use
 * local time.
 */
export function localtimePreset(ostype: string | undefined): boolean {
  return ostype?.startsWith('w') ?? false;
}

export interface Startup {
  readonly order: string;
  readonly up: string;
  readonly down: string;
}

/** Parses a `startup` value such as `order=1,up=30`, or the short form `1`. */
export function readStartup(text: string | undefined): Startup {
  const parts = Object.fromEntries(
    (text ?? '').split(',').map((part) => {
      const [key, value] = part.split('=');
      return value === undefined ? ['order', key] : [key, value];
    }),
  ) as Partial<Startup>;
  return { order: parts.order ?? '', up: parts.up ?? '', down: parts.down ?? '' };
}

export function writeStartup(startup: Startup): string {
  return Object.entries(startup)
    .filter(([, value]) => value.trim() !== '')
    .map(([key, value]) => `${key}=${value.trim()}`)
    .join(',');
}

/** Returns the enabled hotplug features. `1` means the default set and `0` means none. */
export function readHotplug(text: string | undefined): readonly string[] {
  if (text === undefined || text === '' || text === '1') return defaultHotplug;
  return text === '0' ? [] : text.split(/[,;]/).filter(Boolean);
}
