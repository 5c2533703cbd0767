/** Turns the HEALTHCHECK of an image into the default service check of its container. */
import type { ConfigProperties } from '../../core/config/config-file.ts';
import type { DefaultCheck } from '../../service-check/types.ts';
import { parseImageSettings } from './image-settings.ts';

const within = (min: number, max: number, value: number) => Math.min(max, Math.max(min, Math.ceil(value)));

export function imageCheck(properties: ConfigProperties): DefaultCheck | undefined {
  const stored = properties['oci-config'];
  const check = stored === undefined ? undefined : parseImageSettings(stored)?.Healthcheck;
  const [form, ...words] = check?.Test ?? [];
  if (!check || words.length === 0 || (form !== 'CMD' && form !== 'CMD-SHELL')) return undefined;
  // The times are in nanoseconds, and 0 means Docker's default.
  const [interval, timeout, retries] = [
    check.Interval / 1e9 || 30,
    check.Timeout / 1e9 || 30,
    check.Retries || 3,
  ];
  return {
    source: 'image',
    probe: { kind: 'command', command: form === 'CMD' ? words : ['/bin/sh', '-c', words.join(' ')] },
    intervalSeconds: within(5, 86_400, interval),
    timeoutSeconds: within(5, 120, timeout),
    retries: within(1, 100, retries),
    // This is the time after which Docker calls a service that never starts unhealthy.
    startSeconds: within(30, 3600, check.StartPeriod / 1e9 + interval * retries),
  };
}
