/** Tells whether this node's kernel may still hold writes for a logical volume. Sends no request to a disk. */
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deadline } from '../../../util/deadline.ts';
import { allStorages, type SanContext } from './configured.ts';

/** Returns the volumes as `GROUP/NAME`. A volume stays open until the last write of its user has ended. */
export async function openLogicalVolumes(): Promise<string[]> {
  const args = ['info', '--columns', '--noheadings', '--separator', '/', '--options', 'open,vg_name,lv_name'];
  const { stdout } = await runTool('dmsetup', args, { timeout: deadline(10_000, 'load') });
  return [...stdout.matchAll(/^[ \t]*[1-9]\d*\/(\S+\/\S+)/gm)].map(([, volume = '']) => volume);
}

/** Returns a test for `volumes`. A volume also counts as open if one of its snapshot layers is. */
export async function openVolumeLookup(
  context: SanContext,
  volumes: readonly string[],
): Promise<(volid: string) => boolean> {
  const open = volumes.length > 0 ? await openLogicalVolumes() : [];
  return (volid) => {
    const { storage, name } = parseVolumeId(volid);
    // The storage may have been removed.
    const group = allStorages(context).find((config) => config.storage === storage)?.properties.vgname;
    const stem = name.replace(/\.qcow2$/, '');
    return open.some(
      (volume) =>
        (group === undefined || volume.startsWith(`${group}/`)) &&
        /^(?!\d)/.test(volume.split(stem)[1] ?? '0'),
    );
  };
}
