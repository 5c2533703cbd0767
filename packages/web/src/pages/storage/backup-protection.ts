/** The protection of a backup, as both the list of a guest and that of a storage offer it. */
import { guestBackupStates } from '@ryokan/api/methods/backup/backup-verification.ts';
import { volumeList, volumeUpdate } from '@ryokan/api/methods/storage/storage.ts';
import { invalidate } from '../../api/query.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import type { Volume } from '../../api/volumes.ts';
import type { MenuEntry } from '../../components/tables/row-menu.tsx';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';

export const isImmutable = (volume: Volume): boolean => (volume['immutable-until'] ?? 0) * 1000 > Date.now();

export function useBackupProtection() {
  const t = useT();
  const format = useFormat();
  return {
    entry: (node: string, { volid: volume, protected: isProtected }: Volume): MenuEntry => ({
      key: 'protect',
      label: t(isProtected ? 'backup.unprotect' : 'backup.protect'),
      onClick: () =>
        void run(t('config.failed'), async () => {
          const [storage = ''] = volume.split(':');
          await api.call(volumeUpdate, { node, storage, volume, protected: !isProtected });
          void invalidate(volumeList, guestBackupStates);
        }),
    }),
    removalObstacle(volume: Volume): string | undefined {
      if (volume.protected) return t('backup.isProtected');
      const when = format.dateTime(volume['immutable-until'] ?? 0);
      return isImmutable(volume) ? t('backup.isImmutable', { when }) : undefined;
    },
  };
}
