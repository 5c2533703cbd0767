import { checksumAlgorithms } from '@ryokan/api/methods/storage/uploads.ts';
import { useT } from '../../i18n/index.ts';
import { useShownState } from '../core/shown-state.ts';
import { useFields } from '../core/use-fields.ts';
import { SelectField, TextField } from '../fields.tsx';
import { checksumProblem } from '../file-checks.ts';

/** The optional checksum of a file that is uploaded or downloaded. */
export function useChecksum(idPrefix: string) {
  const t = useT();
  const [{ algorithm }, bind] = useFields({ algorithm: '' as (typeof checksumAlgorithms)[number] | '' });
  const [checksum, setChecksum] = useShownState(algorithm !== '', '');
  const checksumFields = (
    <>
      <SelectField
        {...bind('algorithm', `${idPrefix}-algorithm`)}
        label={t('upload.checksum')}
        help={t('upload.checksumHelp')}
        empty={t('upload.noChecksum')}
        choices={checksumAlgorithms.map((name) => ({ value: name, label: name.toUpperCase() }))}
      />
      {algorithm ? (
        <TextField
          id={`${idPrefix}-sum`}
          name="checksum"
          label={algorithm.toUpperCase()}
          mono
          required
          check={(text) => checksumProblem(algorithm, text, t)}
          value={checksum}
          onChange={setChecksum}
        />
      ) : null}
    </>
  );
  return { algorithm, checksum, checksumFields };
}
