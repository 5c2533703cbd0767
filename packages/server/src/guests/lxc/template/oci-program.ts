/** Records the program of an OCI image in the config of a new container. */
import { ociImageFields } from '@ryokan/api/schema/lxc-config.ts';
import { formatPropertyString } from '@ryokan/api/schema/property-string.ts';
import type { ImageInfo } from '../../../storage/sources/oci/image.ts';
import {
  formatImageSettings,
  type ImageSettings,
  imageSettings,
  imageSource,
} from '../application/image-settings.ts';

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

/** Returns the options to add to `values`. */
export function programOptions(
  values: Readonly<Record<string, string>>,
  image: ImageSettings,
  origin?: Pick<ImageInfo, 'id' | 'reference'>,
): Record<string, string> {
  const source = { reference: origin?.reference, ...imageSource(values), digest: origin?.id };
  return {
    'oci-config': formatImageSettings(image),
    ...(source.reference ? { 'oci-image': formatPropertyString(ociImageFields, source) } : {}),
  };
}
