/** Derives the service check of a guest from its config. */
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { checkTimingFields, parseCheck } from '@ryokan/api/schema/traits/service-check.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { ConfigProperties } from '../core/config/config-file.ts';
import { type GuestType, guestOwner, guestProperties } from '../core/guest-store.ts';
import { guestDrivers } from '../drivers.ts';
import { stackCheck } from '../stack/check.ts';
import type { DefaultCheck, ServiceCheck } from './types.ts';

/** The first result applies to a guest without the option `check`. */
const defaultChecks: readonly ((
  properties: ConfigProperties,
  type: GuestType,
) => DefaultCheck | undefined)[] = [
  stackCheck,
  (properties, type) => guestDrivers[type].imageCheck?.(properties),
];

export const isWindows = ({ ostype = '' }: ConfigProperties): boolean => ostype.startsWith('w');

/** A plain command with an absolute path needs no shell, which many images lack. */
function commandOf(line: string, properties: ConfigProperties): string[] {
  if (isWindows(properties)) return ['cmd.exe', '/c', line];
  return /^\/[\w./:=@,+ -]+$/.test(line) ? line.trim().split(/ +/) : ['/bin/sh', '-c', line];
}

function chosenCheck(type: GuestType, properties: ConfigProperties): DefaultCheck | undefined {
  if (properties.check === undefined)
    return defaultChecks.map((find) => find(properties, type)).find(Boolean);
  const option = parseCheck(properties.check);
  if (!option || option.kind === 'none') return undefined;
  if (option.kind !== 'command') return { source: 'option', probe: option };
  return { source: 'option', probe: { kind: 'command', command: commandOf(option.line, properties) } };
}

export function serviceCheckOf(type: GuestType, properties: ConfigProperties): ServiceCheck | undefined {
  const check = chosenCheck(type, properties);
  if (!check) return undefined;
  const timing = readPropertyString(checkTimingFields, properties['check-timing'] ?? '').value ?? {};
  return {
    ...check,
    intervalSeconds: timing.interval ?? check.intervalSeconds ?? 30,
    hasFixedInterval: timing.interval !== undefined,
    timeoutSeconds: timing.timeout ?? check.timeoutSeconds ?? 10,
    retries: timing.retries ?? check.retries ?? 3,
    startSeconds: timing.start ?? check.startSeconds ?? 300,
  };
}

/** Returns the check of a guest of any node, or undefined if there is no such guest or check. */
export function findServiceCheck(store: ConfigStore, vmid: number): ServiceCheck | undefined {
  const owner = guestOwner(store, vmid);
  return owner && serviceCheckOf(owner.type, guestProperties(store, owner.type, owner.node, vmid));
}
