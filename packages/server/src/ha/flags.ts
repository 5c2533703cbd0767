/** Parses the boolean options of the HA config documents. */
import type { Section } from '../config-store/documents/section-document.ts';

export const isOn = (text: string): boolean => /^(1|on|yes|true)$/i.test(text);

/** Returns whether a boolean option is enabled. A key without a value counts as enabled. */
export const isSet = ({ lines }: Section, key: string): boolean =>
  lines.some(([name, text]) => name === key && (text === '' || isOn(text)));
