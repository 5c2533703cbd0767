/**
 * Decides whether a container is an application: it was created from an OCI image, and its program is not an init
 * system. The kind is derived from the config each time, so it follows a later change of the command.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type LxcConfig, lxcNetFields, lxcNetKeys } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { msg } from '@ryokan/api/text.ts';
import { splitContainerCommand } from '../../../util/text/split-words.ts';
import { parseNetDevice } from '../net-device.ts';
import { type ImageSettings, parseImageSettings } from './image-settings.ts';

export type CommandOptions = Pick<LxcConfig, 'oci-config' | 'entrypoint' | 'cmd' | 'lxc'>;

const initSystem = /^(?:\/usr)?\/(?:sbin\/init|lib\/systemd\/systemd)$/;

/** Returns the values of the raw lines with this key, such as `init.uid`. Only root can write such lines. */
export const rawValues = ({ lxc = '' }: Pick<LxcConfig, 'lxc'>, key: string): string[] =>
  lxc.split('\n').flatMap((line) => {
    const [start, name] = /^lxc\.([\w.-]+)\s*[:=]/.exec(line) ?? [];
    return name === key ? [line.slice(start?.length).trim()] : [];
  });

/** Returns the command that the container runs. It is empty if neither the image nor the user has one. */
export function commandOf(image: ImageSettings, config: CommandOptions): readonly string[] {
  const entrypoint = rawValues(config, 'init.cmd').at(-1) ?? config.entrypoint;
  const cmd = config.cmd === undefined ? undefined : splitContainerCommand(config.cmd);
  // As in Docker, another entry point also discards the image's Cmd, which holds arguments for the image's own.
  if (entrypoint !== undefined) return [...splitContainerCommand(entrypoint), ...(cmd ?? [])];
  return [...image.Entrypoint, ...(cmd ?? image.Cmd)];
}

/** A container with damaged image settings counts as an application, whose start then reports the damage. */
export function isApplication(config: CommandOptions): boolean {
  if (config['oci-config'] === undefined) return false;
  const image = parseImageSettings(config['oci-config']);
  return !image || !initSystem.test(commandOf(image, config)[0] ?? '/sbin/init');
}

export function assertFromImage(config: CommandOptions, vmid: number): void {
  if (config['oci-config'] !== undefined) return;
  throw new RyokanError(
    'unsupported',
    msg`[application.notFromImage] CT ${vmid} is not an application container. Only a container that this release has created from an OCI image has a log and can update its image`,
  );
}

/** Nothing in an application configures the network, so the node does, unless the device has `host-managed=0`. */
export const managedByNode = (key: string, text: string): string =>
  formatPropertyString(lxcNetFields, { 'host-managed': true, ...parseNetDevice(key, text) });

/** Returns the config's network devices as `managedByNode` changes them. */
export const netDevicesManagedByNode = (config: Partial<Record<(typeof lxcNetKeys)[number], string>>) =>
  Object.fromEntries(
    lxcNetKeys.flatMap((key) => {
      const text = config[key];
      return text === undefined ? [] : [[key, managedByNode(key, text)] as const];
    }),
  );

/** An application has no login on a terminal, so its console shows the program instead. */
export const consoleModeOf = (config: CommandOptions & { readonly cmode?: string }): string | undefined =>
  config.cmode !== 'shell' && isApplication(config) ? 'console' : config.cmode;

/** The commands of base images such as `debian` and `python`, which exit at the end of their input. */
const interpreter = /(?:^|\/)(?:(?:a|ba|da|z)?sh|python[\d.]*|node|irb|jshell|pwsh)$/;

/**
 * Returns whether the console is the program's standard input, as with `docker run --interactive`. A server must not
 * have it: an entry point in bash makes it the controlling terminal, so Ctrl-C in the console would end the server. And
 * psql would wait in its pager during the scripts that initialize a database.
 */
export const readsConsole = (command: readonly string[], { cmode }: { readonly cmode?: string }): boolean =>
  cmode === 'console' ||
  interpreter.test(command.findLast((word) => !/^-(?:[il]+|-login)$/.test(word)) ?? '');
