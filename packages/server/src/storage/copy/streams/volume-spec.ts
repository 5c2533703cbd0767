import { type ImageName, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import type { NewVolumeRequest } from './volume-streams.ts';

type VolumeSpec = Pick<NewVolumeRequest, 'vmid' | 'name' | 'volume' | 'content'>;

/**
 * Derives the allocation parameters from a volume name. If `isTaken` returns true, the name is omitted so
 * that the storage picks one.
 */
export async function volumeSpecOf(name: string, isTaken = async () => false): Promise<VolumeSpec> {
  const wanted = parseVolumeName(name);
  if (wanted.kind === 'file')
    return { vmid: 0, name: wanted.file, volume: wanted.format, content: wanted.content };
  const { vmid, file, format } = wanted as ImageName;
  return { vmid, volume: format, ...((await isTaken()) ? {} : { name: file }) };
}
