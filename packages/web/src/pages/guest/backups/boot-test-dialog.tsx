import { backupBootTest } from '@ryokan/api/methods/backup/backup-verification.ts';
import { isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { requestOf } from '../../../api/request.ts';
import type { Volume } from '../../../api/volumes.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { NumberField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';

/** Dialog that tests a backup by restoring and booting it as a temporary guest. */
export default function BootTestDialog(props: { node: string; volume: Volume; onClose: () => void }) {
  const t = useT();
  const format = useFormat();
  const { node, volume, onClose } = props;
  const [{ marker, screenMarker, minutes }, bind] = useFields({
    marker: '',
    screenMarker: '',
    minutes: '10',
  });
  const when = volume.ctime ? format.dateTime(volume.ctime) : volume.volid;
  const markerParams = {
    marker: marker.trim() || undefined,
    'screen-marker': screenMarker.trim() || undefined,
  };
  const timeout = Math.round(Number(minutes) * 60);
  return (
    <FormDialog
      title={t('backup.testTitle', { when })}
      submit={t('backup.testSubmit')}
      ready={Number(minutes) > 0}
      onClose={onClose}
      request={requestOf(backupBootTest, { node, volume: volume.volid, timeout, ...markerParams })}
    >
      <p>{t('backup.testBody')}</p>
      {isVmBackup(volume.volid) ? (
        <>
          <TextField
            {...bind('marker')}
            label={t('backup.testMarker')}
            placeholder="login:"
            help={t('backup.testMarkerHelp')}
            mono
          />
          <TextField
            {...bind('screenMarker', 'screen-marker')}
            label={t('backup.testScreen')}
            placeholder="login:"
            help={t('backup.testScreenHelp')}
            mono
          />
        </>
      ) : null}
      <NumberField
        {...bind('minutes')}
        name="timeout"
        required
        label={t('backup.testTimeout')}
        min={1}
        max={1440}
      />
    </FormDialog>
  );
}
