/** Storage form field for the backup encryption key. */

import { useState } from 'react';
import { useRecoveryKeyWarning } from '../../../forms/core/recovery-key-warning.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';

/**
 * `value` is `autogen`, the contents of a key file, the fingerprint of the current key, or undefined for no
 * encryption.
 */
export function EncryptionField(props: {
  readonly value: string | undefined;
  /** Fingerprint of the current key. */
  readonly present: string | undefined;
  readonly onChange: (value: string | undefined) => void;
}) {
  const t = useT();
  const { value, present, onChange } = props;
  const choice =
    value === undefined ? 'off' : value === 'autogen' ? 'new' : value === present ? 'present' : 'own';
  const [text, setText] = useState(choice === 'own' ? (value ?? '') : '');
  const values = { off: undefined, new: 'autogen', present, own: text } as const;
  const keyWarning = useRecoveryKeyWarning(choice === 'new' || choice === 'own');
  return (
    <>
      <SelectField
        id="storage-encryption"
        label={t('storageKey.label')}
        help={t(present !== undefined && value !== present ? 'storageKey.changeHelp' : 'storageKey.help')}
        value={choice}
        warning={keyWarning}
        onChange={(next) => onChange(values[next as keyof typeof values])}
        choices={[
          { value: 'off', label: t('storageKey.off') },
          ...(present === undefined
            ? []
            : [{ value: 'present', label: t('storageKey.present', { fingerprint: present.slice(0, 23) }) }]),
          { value: 'new', label: t('storageKey.new') },
          { value: 'own', label: t('storageKey.own') },
        ]}
      />
      {choice === 'own' ? (
        <TextField
          id="storage-encryption-key"
          label={t('storageKey.file')}
          help={t('storageKey.fileHelp')}
          required
          mono
          value={text}
          onChange={(next) => {
            setText(next);
            onChange(next);
          }}
        />
      ) : null}
    </>
  );
}
