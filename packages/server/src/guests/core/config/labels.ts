/** Labels are the config keys that describe a guest to people. A backup does not depend on them, so they can change during one. */
import { type ConfigChange, type GuestConfigFile, serializeConfigFile } from './config-file.ts';

const labelKeys: readonly string[] = ['description', 'display-name', 'tags'];

export function changesOnlyLabels({ set, delete: deleted, revert }: ConfigChange): boolean {
  const keys = [...Object.keys(set), ...deleted];
  return revert.length === 0 && keys.length > 0 && keys.every((key) => labelKeys.includes(key));
}

export const haveSameLabels = (a: GuestConfigFile, b: GuestConfigFile): boolean =>
  labelKeys.every((key) => a.properties[key] === b.properties[key]);

/** Returns `file` with the labels of `source`. */
export function withLabelsOf(source: GuestConfigFile, file: GuestConfigFile): GuestConfigFile {
  const entries = [
    ...Object.entries(file.properties).filter(([key]) => !labelKeys.includes(key)),
    ...Object.entries(source.properties).filter(([key]) => labelKeys.includes(key)),
  ];
  return { ...file, properties: Object.fromEntries(entries) };
}

export const differOnlyInLabels = (a: GuestConfigFile, b: GuestConfigFile): boolean =>
  serializeConfigFile(withLabelsOf(a, b)) === serializeConfigFile(a);
