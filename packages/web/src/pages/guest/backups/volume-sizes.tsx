/** Lets a container restore use larger volumes, for files that exceed the size in the backup's config. */
import { backupConfig } from '@ryokan/api/methods/backup/backup.ts';
import { useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { NumberField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';

const gibPerUnit: Readonly<Record<string, number>> = {
  '': 1024 ** -3,
  K: 1024 ** -2,
  M: 1024 ** -1,
  G: 1,
  T: 1024,
};

const backupOn = /^backup=(?:1|on|yes|true)$/i;

/** Returns the volumes whose files are in the backup. */
function volumesIn(config: string) {
  return [...config.matchAll(/^(rootfs|mp\d+): (.*)$/gm)].flatMap(([, key = '', value = '']) => {
    const [volume = '', ...options] = value.split(',');
    if (!volume.includes(':') || (key !== 'rootfs' && !options.some((option) => backupOn.test(option))))
      return [];
    const [, number = '0', unit = ''] = /,size=([\d.]+)([KMGT]?)/.exec(value) ?? [];
    const path = options.filter((option) => option.startsWith('mp='));
    return [
      {
        key,
        storage: volume.slice(0, volume.indexOf(':')),
        path,
        gib: Number(number) * (gibPerUnit[unit] ?? 1),
      },
    ];
  });
}

/** Returns the form fields, and the restore parameters for the sizes that the user has entered. */
export function useVolumeSizes(node: string, volume: string, enabled: boolean) {
  const t = useT();
  const { data = '' } = useCall(backupConfig, { node, volume }, { enabled });
  const [sizes, setSizes] = useState<Readonly<Record<string, string>>>({});
  const volumes = enabled ? volumesIn(data) : [];
  return {
    fields: volumes.map(({ key, gib }) => (
      <NumberField
        key={key}
        id={`size-${key}`}
        label={t('backup.volumeSize', { key })}
        help={t('backup.volumeSizeHelp', { size: String(Number(gib.toFixed(3))) })}
        min={1}
        value={sizes[key] ?? ''}
        onChange={(size) => setSizes({ ...sizes, [key]: size })}
      />
    )),
    paramsFor: (target: string): Record<string, string> =>
      Object.fromEntries(
        volumes
          .filter(({ key }) => Number(sizes[key]) > 0)
          .map(({ key, storage, path }) => [key, [`${target || storage}:${sizes[key]}`, ...path].join(',')]),
      ),
  };
}
