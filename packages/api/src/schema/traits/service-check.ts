/** The options that define the service check of a VM or container, and its states. */
import { PropertyString } from '../property-string.ts';
import { Enum, type Static, Type } from '../types.ts';
import { management } from './declare.ts';

const seconds = (description: string, minimum: number, maximum: number) =>
  Type.Optional(Type.Integer({ description, minimum, maximum }));

export const checkTimingFields = Type.Object({
  interval: seconds(
    'Seconds between checks of a healthy service. Default: 30, or more on a node with many checks.',
    5,
    86_400,
  ),
  timeout: seconds('Seconds after which a check fails. Default: 10.', 1, 120),
  retries: seconds('Failures in a row after which the service is unhealthy. Default: 3.', 1, 100),
  start: seconds('Seconds that the service may take to start. Default: 300.', 0, 3600),
});

export type CheckTiming = Static<typeof checkTimingFields>;

const port = '(?:[1-9]\\d{0,3}|[1-5]\\d{4}|6[0-4]\\d{3}|65[0-4]\\d\\d|655[0-2]\\d|6553[0-5])';
const pattern = `(?:none|tcp:${port}|https?:${port}(?:/[!-~]*)?|command:[^\\x00-\\x20\\x7F][^\\x00-\\x1F\\x7F]*)`;

export type CheckOption =
  | { readonly kind: 'none' }
  | { readonly kind: 'tcp'; readonly port: number }
  | { readonly kind: 'http' | 'https'; readonly port: number; readonly path: string }
  | { readonly kind: 'command'; readonly line: string };

/** Returns undefined if the value of `check` is invalid. It cannot name a host. */
export function parseCheck(text: string): CheckOption | undefined {
  if (!new RegExp(`^${pattern}$`).test(text)) return undefined;
  if (text.startsWith('command:')) return { kind: 'command', line: text.slice('command:'.length) };
  const [, kind, number, path] = /^(\w+):(\d+)(.*)$/.exec(text) ?? [];
  if (kind === 'http' || kind === 'https') return { kind, port: Number(number), path: path || '/' };
  return kind === 'tcp' ? { kind, port: Number(number) } : { kind: 'none' };
}

const traits = { bootTest: true, archive: 'comment' } as const;

export const serviceCheckFields = {
  check: management(
    Type.String({
      pattern,
      maxLength: 2048,
      secret: 'check',
      description:
        'Service check: http:PORT/PATH, https:PORT/PATH, tcp:PORT, command:COMMAND or none. Default: the check of the image (extension).',
    }),
    traits,
  ),
  'check-timing': management(
    PropertyString(checkTimingFields, { description: 'Timing of the service check (extension).' }),
    traits,
  ),
};

export const ServiceState = Enum(['healthy', 'starting', 'unhealthy', 'unknown'], {
  description: 'Verdict of the service check of a running guest. unknown: the check cannot be run.',
});
export type ServiceState = Static<typeof ServiceState>;
