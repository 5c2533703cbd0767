/** YAML output. This is a separate module so that it is loaded only on demand. */
import { stringify } from 'yaml';

export const toYaml = (value: unknown): string => `---\n${stringify(value)}`;
