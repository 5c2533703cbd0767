/** Chooses a roster file. */
import { Button } from '@patternfly/react-core';
import { maxRosterFileBytes } from '@ryokan/api/methods/guests/classes.ts';
import { useRef, useState } from 'react';
import { Field } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';

/** The node detects the encoding, so it gets the bytes as they are. */
async function base64Of(file: File): Promise<string> {
  const bytes = new Uint8Array(await file.arrayBuffer());
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
}

export function RosterField(props: {
  required: boolean;
  value: string;
  onChange: (base64: string) => void;
  /** The present members whom the file does not list. */
  leaving: readonly string[];
}) {
  const t = useT();
  const picker = useRef<HTMLInputElement>(null);
  const [file, setFile] = useState<File>();
  const { leaving } = props;
  const choose = async (chosen: File) => {
    setFile(chosen);
    props.onChange(chosen.size > maxRosterFileBytes ? '' : await base64Of(chosen));
  };
  return (
    <Field
      id="class-roster"
      label={t('classes.roster')}
      required={props.required}
      value={props.value}
      help={t('classes.rosterHelp')}
      problem={file && file.size > maxRosterFileBytes ? t('classes.rosterTooLarge') : undefined}
      warning={leaving.length > 0 ? t('classes.leaving', { users: leaving.join(', ') }) : undefined}
    >
      <div>
        <Button id="class-roster" size="sm" variant="secondary" onClick={() => picker.current?.click()}>
          {t('classes.chooseFile')}
        </Button>{' '}
        <span className="ry-subtle">{file?.name}</span>
      </div>
      <input
        ref={picker}
        type="file"
        hidden
        data-testid="roster-file"
        onChange={({ target }) => {
          if (target.files?.[0]) void choose(target.files[0]);
          // Reset the input so that the corrected file can be selected again.
          target.value = '';
        }}
      />
    </Field>
  );
}
