import { Radio } from '@patternfly/react-core';
import { isoInfo } from '@ryokan/api/methods/storage/storage-import.ts';
import { useEffect } from 'react';
import { useCall } from '../../../api/query.ts';
import { useVolumes, type Volume, volumeName } from '../../../api/volumes.ts';
import { useT } from '../../../i18n/index.ts';
import { SelectField } from '../../fields.tsx';
import { useVolumeOfNode } from '../node-choices.ts';
import { problemText } from '../wizard-state.ts';
import { isWindows, type OsType, withDetectedSystem, withDriverIso, withIso, withOsType } from './draft.ts';
import { IsoField } from './iso-field.tsx';
import { useWizard } from './vm-model.ts';

/**
 * Preselects the newest ISO image, which is the most likely choice. Keeps the user's selection if the node has it.
 */
export function useNewestIso(): void {
  const { draft, change } = useWizard();
  const { volumes, loaded } = useVolumes(draft.node, 'iso');
  const newest = loaded ? newestOf(volumes) : undefined;
  useVolumeOfNode(draft.node, 'iso', draft.iso, () => change({ iso: '' }));
  useVolumeOfNode(draft.node, 'iso', draft.driverIso, () => change((now) => withDriverIso(now, '')));
  const needsDefault = draft.media === 'iso' && draft.iso === '';
  useEffect(() => {
    if (needsDefault && newest !== undefined) change((now) => withIso(now, newest));
  }, [needsDefault, newest, change]);
}

/** Sets the OS type from the content of the selected image. If the node cannot tell, the guess from its name stays. */
export function useDetectedSystem(): void {
  const { draft, change } = useWizard();
  const { node, iso } = draft;
  const enabled = node !== '' && iso !== '' && !draft.ostypeChosen;
  const { data } = useCall(
    isoInfo,
    { node, storage: iso.split(':')[0] ?? '', volume: iso },
    { enabled, staleTime: 60_000 },
  );
  const found = data && withDetectedSystem(draft, data) !== draft ? data : undefined;
  useEffect(() => {
    if (found) change((now) => withDetectedSystem(now, found));
  }, [found, change]);
}

function newestOf(volumes: readonly Volume[]): string | undefined {
  // The driver CD is often uploaded last, but cannot boot.
  return volumes
    .filter(({ volid }) => !volumeName(volid).startsWith('virtio-win'))
    .sort((a, b) => (b.ctime ?? 0) - (a.ctime ?? 0))[0]?.volid;
}

export function OsStep() {
  const t = useT();
  const { draft, change, problems } = useWizard();
  return (
    <>
      <Radio
        id="media-iso"
        name="media"
        label={t('wizard.mediaIso')}
        isChecked={draft.media === 'iso'}
        onChange={() => change({ media: 'iso' })}
        body={
          draft.media === 'iso' ? (
            <div className="ry-form-rows">
              <IsoField
                id="iso"
                node={draft.node}
                label={t('wizard.iso')}
                value={draft.iso}
                onChange={(iso) => change((now) => withIso(now, iso))}
                problem={problemText(problems, 'ide2')}
              />
            </div>
          ) : null
        }
      />
      <Radio
        id="media-none"
        name="media"
        label={t('wizard.mediaNone')}
        description={t('wizard.mediaNoneHelp')}
        isChecked={draft.media === 'none'}
        onChange={() => change({ media: 'none' })}
      />
      <SelectField
        id="ostype"
        label={t('wizard.ostype')}
        help={isWindows(draft) && draft.driverIso === '' ? t('wizard.windowsHelp') : t('wizard.ostypeHelp')}
        value={draft.ostype}
        onChange={(value) => change({ ...withOsType(draft, value as OsType), ostypeChosen: true })}
        choices={{
          l26: 'Linux',
          win11: 'Windows 11 / Server 2022, 2025',
          win10: 'Windows 10 / Server 2016, 2019',
          win8: 'Windows 8 / Server 2012',
          win7: 'Windows 7 / Server 2008 R2',
          other: t('wizard.otherOs'),
        }}
      />
      {isWindows(draft) ? (
        <IsoField
          id="driver-iso"
          node={draft.node}
          label={t('wizard.driverIso')}
          none={t('wizard.noDriverIso')}
          help={t(draft.driverIso === '' ? 'wizard.driverIsoHelp' : 'wizard.driverIsoSteps')}
          value={draft.driverIso}
          onChange={(iso) => change((now) => withDriverIso(now, iso))}
        />
      ) : null}
    </>
  );
}
