/** Reads the mount table from mountinfo (proc(5)), which includes bind mounts. */
import { readFile } from 'node:fs/promises';

export interface Mount {
  /** Path within the file system that is mounted here. Either `/`, or a subdirectory or subvolume. */
  readonly root: string;
  /** Mount point. */
  readonly point: string;
  /** Device path for a file system on a block device, such as `/dev/loop0`. */
  readonly source: string;
  /** `MAJOR:MINOR`, which is the same for all mounts of a file system. */
  readonly device?: string;
  /** File system type, such as `ext4` or `nfs4`. */
  readonly type: string;
  /** Options of the file system, such as `mds_namespace=cephfs`. */
  readonly options?: readonly string[];
  /** True if the file system itself is read-only, and not only this mount of it. */
  readonly isReadOnlyFileSystem: boolean;
}

/** Returns the mounts that a process sees, in mount order. */
export async function readMounts(process: number | 'self' = 'self'): Promise<Mount[]> {
  const table = await readFile(`/proc/${process}/mountinfo`, 'utf8');
  return table.split('\n').flatMap((line) => {
    const [mount = '', device = ''] = line.split(' - ');
    const [, , number, root, point] = mount.split(' ');
    const [type = '', source = '', fileSystemOptions = ''] = device.split(' ');
    return root === undefined || point === undefined
      ? []
      : [
          {
            root: unescapeField(root),
            point: unescapeField(point),
            source: unescapeField(source),
            device: number,
            type,
            options: fileSystemOptions.split(','),
            isReadOnlyFileSystem: fileSystemOptions.split(',')[0] === 'ro',
          },
        ];
  });
}

/** Decodes the octal escapes that mountinfo and fstab use for spaces, tabs, newlines and backslashes. */
export function unescapeField(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
}
