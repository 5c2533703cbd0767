import { backupBootTest } from '@ryokan/api/methods/backup/backup-verification.ts';
import { isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import type { Volume } from '../../../api/volumes.ts';
import { NumberField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';

/** Dialog that tests a backup by restoring and booting it as a temporary guest. */
export default function BootTestDialog(props: { node: string; volume: Volume; onClose: () => void }) {
  const t = useT();
  const format = useFormat();
  const { node, volume, onClose } = props;
  const [marker, setMarker] = useState('');
  const [screenMarker, setScreenMarker] = useState('');
  const [minutes, setMinutes] = useState('10');
  const when = volume.ctime ? format.dateTime(volume.ctime) : volume.volid;
  const markerParams = {
    ...(marker.trim() ? { marker: marker.trim() } : {}),
    ...(screenMarker.trim() ? { 'screen-marker': screenMarker.trim() } : {}),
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
            id="marker"
            label={t('backup.testMarker')}
            placeholder="login:"
            help={t('backup.testMarkerHelp')}
            mono
            value={marker}
            onChange={setMarker}
          />
          <TextField
            id="screen-marker"
            label={t('backup.testScreen')}
            placeholder="login:"
            help={t('backup.testScreenHelp')}
            mono
            value={screenMarker}
            onChange={setScreenMarker}
          />
        </>
      ) : null}
      <NumberField
        id="minutes"
        name="timeout"
        required
        label={t('backup.testTimeout')}
        min={1}
        max={1440}
        value={minutes}
        onChange={setMinutes}
      />
    </FormDialog>
  );
}
