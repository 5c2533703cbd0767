/**
 * The settings of an OCI image that describe its program (OCI image specification, "config"). They are stored in
 * the key `oci-config`, so they follow the container into snapshots, clones and backups. They are untrusted
 * wherever they come from, and affect only processes inside the container.
 */
import { posix } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { ociImageFields } from '@ryokan/api/schema/lxc-config.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import type { Static } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';

export interface ImageSettings {
  readonly Entrypoint: readonly string[];
  readonly Cmd: readonly string[];
  /** `NAME=value` pairs. */
  readonly Env: readonly string[];
  readonly User: string;
  readonly WorkingDir: string;
  /** Normalized absolute paths. */
  readonly Volumes: readonly string[];
  readonly StopSignal: string;
  /** Docker's extension, with times in nanoseconds. A value of 0 is unset. */
  readonly Healthcheck?: { readonly Test: readonly string[] } & Readonly<
    Record<'Interval' | 'Timeout' | 'StartPeriod' | 'Retries', number>
  >;
}

/** Every snapshot repeats the settings in the config, whose size is limited. */
const maxStoredBytes = 64 * 1024;

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && !!value;
const isText = (value: unknown): value is string => typeof value === 'string' && !value.includes('\0');
const text = (value: unknown): string => (isText(value) ? value : '');
const texts = (value: unknown): string[] => (Array.isArray(value) ? value.filter(isText) : []);

const amount = (value: unknown): number =>
  typeof value === 'number' && value > 0 ? Math.min(value, 1e15) : 0;

function healthcheck(config: unknown): Pick<ImageSettings, 'Healthcheck'> {
  const check = isObject(config) && isObject(config.Healthcheck) ? config.Healthcheck : {};
  const Test = texts(check.Test);
  if (Test.length === 0) return {};
  const { Interval, Timeout, StartPeriod, Retries } = check;
  const times = { Interval: amount(Interval), Timeout: amount(Timeout), StartPeriod: amount(StartPeriod) };
  return { Healthcheck: { Test, ...times, Retries: amount(Retries) } };
}

/** Returns the well-formed settings in an image's `config` object. */
export function imageSettings(config: unknown): ImageSettings {
  const { Entrypoint, Cmd, Env, User, WorkingDir, Volumes, StopSignal } = isObject(config) ? config : {};
  const volumes = texts(isObject(Volumes) && !Array.isArray(Volumes) ? Object.keys(Volumes) : Volumes);
  const entrypoint = texts(Entrypoint);
  return {
    // `ENTRYPOINT [""]` clears the entry point of the base image.
    Entrypoint: entrypoint.length === 1 && entrypoint[0] === '' ? [] : entrypoint,
    Cmd: texts(Cmd),
    Env: texts(Env).filter((variable) => variable.indexOf('=') > 0),
    User: text(User),
    WorkingDir: text(WorkingDir),
    Volumes: [...new Set(volumes.map((path) => posix.resolve('/', path)))].filter((path) => path !== '/'),
    StopSignal: text(StopSignal),
    ...healthcheck(config),
  };
}

/** Returns the value of `oci-config`: one line of ASCII, without the empty settings. */
export function formatImageSettings(settings: ImageSettings): string {
  const filled = Object.entries(settings).filter(([, value]) => value.length !== 0);
  const stored = JSON.stringify(Object.fromEntries(filled)).replace(
    /[^ -~]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  if (stored.length <= maxStoredBytes) return stored;
  throw new RyokanError(
    'unsupported',
    msg`[application.settingsTooLarge] the command and variables of the image exceed ${maxStoredBytes / 1024} KiB. Build an image that has this data in files`,
  );
}

/** Parses the value of `oci-config`. Returns undefined if it is damaged. */
export function parseImageSettings(stored: string): ImageSettings | undefined {
  try {
    const value: unknown = JSON.parse(stored);
    return isObject(value) ? imageSettings(value) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the members of `oci-image`. They are all undefined if the option is missing or invalid. */
export const imageSource = (config: { readonly 'oci-image'?: string }): Static<typeof ociImageFields> =>
  readPropertyString(ociImageFields, config['oci-image'] ?? '').value ?? {};
