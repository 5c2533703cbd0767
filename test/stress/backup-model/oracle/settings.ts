/** Compares the settings of a guest with those that it had before it went to the trash. */
import type { Content, Guest } from '../model.ts';
import { contentDifferences } from './tools.ts';

/** A volume may return under another name, but must keep its storage, its format and its options. */
const withoutVolumeName = (value: unknown): string =>
  String(value).replace(/^(\w+):\d+\/(vm|subvol)-\d+-disk-\d+/, '$1:$2');

function settingsOf({ config, firewallRules }: Guest, ignored: RegExp | undefined): Content {
  const entries = Object.entries({ ...config, 'firewall rules': JSON.stringify(firewallRules) });
  return new Map(
    entries
      .filter(([key]) => key !== 'digest' && !ignored?.test(key))
      .map(([key, value]) => [key, withoutVolumeName(value)]),
  );
}

export const settingDifferences = (expected: Guest, found: Guest, ignored?: RegExp): string[] =>
  contentDifferences(
    `setting of guest ${found.vmid}`,
    settingsOf(expected, ignored),
    settingsOf(found, ignored),
  );
