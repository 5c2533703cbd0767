/** Records the program of an OCI image in the config of a new container. */
import { ociImageFields } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import { everyNodeHas } from '../../../cluster/features.ts';
import { readMembers } from '../../../cluster/members-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import type { ImageInfo } from '../../../storage/sources/oci/image.ts';
import {
  formatImageSettings,
  type ImageSettings,
  imageSettings,
  imageSource,
} from '../application/image-settings.ts';
import { isApplication, netDevicesManagedByNode } from '../application/kind.ts';
import { fitsConfigLine, mergedEnv, mergeProgram } from '../application/program.ts';
import { readLxcConfig } from '../config.ts';
import type { ContainerTree } from '../setup/tree.ts';

export interface ContainerProgram {
  readonly settings: ImageSettings;
  /** The image's command as one line, for the task log. It is empty if the image has none. */
  readonly entrypoint: string;
}

/** Takes an image's unvalidated `config`. */
export function containerProgram(config: unknown): ContainerProgram {
  const settings = imageSettings(config);
  const line = [...settings.Entrypoint, ...settings.Cmd].join(' ');
  return { settings, entrypoint: line.replace(/\p{Cc}/gu, ' ').slice(0, 300) };
}

/** Returns the options to add to `values`. `tree` is the unpacked root file system. */
export function programOptions(
  store: ConfigStore,
  values: Readonly<Record<string, string>>,
  image: ImageSettings,
  tree: ContainerTree,
  origin?: Pick<ImageInfo, 'id' | 'reference'>,
): Record<string, string> {
  const source = { reference: origin?.reference, ...imageSource(values), digest: origin?.id };
  const stored = {
    'oci-config': formatImageSettings(image),
    ...(source.reference ? { 'oci-image': formatPropertyString(ociImageFields, source) } : {}),
  };
  const members = readMembers(store);
  if (members === undefined || everyNodeHas(members, 'applications')) return stored;
  if (isApplication({ ...values, ...stored })) return convertedOptions(values, image, tree);
  const env = convertedEnv(image, values);
  return env === '' ? {} : { env };
}

/** A node of an earlier release refuses other names, so the image must not bring any. */
function convertedEnv(image: ImageSettings, values: Readonly<Record<string, string>>): string {
  const Env = image.Env.filter((variable) => /^\w+=/.test(variable));
  return mergedEnv({ ...image, Env }, values)
    .filter(fitsConfigLine)
    .join('\0');
}

/** Path of the wrapper script for a command whose arguments contain spaces. */
const script = '/.oci-program';

/** Merges the settings once, into options that a node of an earlier release can start too. */
export function convertedOptions(
  values: Readonly<Record<string, string>>,
  image: ImageSettings,
  tree: ContainerTree,
): Record<string, string> {
  const { command, uid, gid, workdir, stopSignal } = mergeProgram(
    image,
    readLxcConfig(values).config,
    '',
    tree,
  );
  // LXC splits the command at spaces and does not support quoting (tested with 5.0.2).
  const needsScript = !command.every((word) => /^[^\s'"\p{Cc}]+$/u.test(word));
  const quoted = command.map((word) => `'${word.replaceAll("'", "'\\''")}'`);
  if (needsScript) tree.write(script, `#!/bin/sh\nexec ${quoted.join(' ')}\n`, { mode: 0o755 });
  const env = convertedEnv(image, values);
  const lines = [
    values.lxc,
    workdir !== '/' && !/\p{Cc}/u.test(workdir) && `lxc.init.cwd: ${workdir}`,
    uid !== 0 && `lxc.init.uid: ${uid}`,
    gid !== 0 && `lxc.init.gid: ${gid}`,
    `lxc.signal.halt: ${stopSignal}`,
  ];
  return {
    ...netDevicesManagedByNode(values),
    entrypoint: needsScript ? script : command.join(' '),
    ...(env === '' ? {} : { env }),
    lxc: lines.filter(Boolean).join('\n'),
  };
}
