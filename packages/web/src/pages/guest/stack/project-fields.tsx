import { Button } from '@patternfly/react-core';
import { isGarbled } from '@ryokan/api/decode-text.ts';
import { stackProjectParams } from '@ryokan/api/methods/guests/stacks.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';
import { useRef, useState } from 'react';
import { Alert } from '../../../components/feedback/alert.tsx';
import { fileText } from '../../../forms/core/file-text.ts';
import { schemaProblem } from '../../../forms/core/rules.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { AreaField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { type DraftOwner, draftOf, type ProjectTexts } from './drafts.ts';
import './stack.css';

export const noTexts: ProjectTexts = { compose: '', env: '' };

/** A larger file is not read, because it is past the limit of the API in any encoding. */
const maxFileBytes = 1024 ** 2;

/** The fields for compose.yaml and .env. They offer to restore texts that were not applied earlier. */
export function useProjectFields(owner: DraftOwner, initial: ProjectTexts) {
  const t = useT();
  const [texts, bind, set] = useFields(initial);
  const [draft, setDraft] = useState(() => draftOf(owner));
  const restore = () => {
    if (draft) set(draft);
    setDraft(undefined);
  };
  const hasOtherDraft = draft && (draft.compose !== initial.compose || draft.env !== initial.env);
  const fields = (
    <>
      {hasOtherDraft ? (
        <Alert isInline variant="info" title={t('stack.hasDraft')}>
          <Button variant="link" isInline onClick={restore}>
            {t('stack.restoreDraft')}
          </Button>
        </Alert>
      ) : null}
      <FileField
        {...bind('compose')}
        label={t('stack.compose')}
        choose={t('stack.chooseCompose')}
        help={t('stack.composeHelp')}
        placeholder={'services:\n  web:\n    image: nginx:stable\n    ports: ["8080:80"]'}
        schema={stackProjectParams.compose}
        rows={16}
        required
      />
      <FileField
        {...bind('env', 'compose-env')}
        label={t('stack.env')}
        choose={t('stack.chooseEnv')}
        placeholder="NAME=value"
        schema={stackProjectParams['compose-env']}
        rows={5}
      />
    </>
  );
  return { texts, fields, isComplete: texts.compose.trim() !== '' };
}

function FileField({
  choose,
  schema,
  ...field
}: {
  id: string;
  label: string;
  /** Label of the button that opens the file picker. */
  choose: string;
  help?: string;
  placeholder: string;
  schema: TSchema;
  rows: number;
  required?: boolean;
  value: string;
  onChange: (value: string) => void;
}) {
  const t = useT();
  const picker = useRef<HTMLInputElement>(null);
  const [refused, setRefused] = useState<string>();
  const change = (text: string) => {
    setRefused(undefined);
    field.onChange(text);
  };
  const load = async (file: File) => {
    const text = file.size > maxFileBytes ? undefined : await fileText(file).catch(() => undefined);
    if (text === undefined || text.includes('\0') || (text !== '' && schemaProblem(schema, text)))
      setRefused(t('stack.badFile', { name: file.name }));
    else if (isGarbled(text)) setRefused(t('stack.notUtf8', { name: file.name }));
    else change(text.replaceAll('\r\n', '\n'));
  };
  return (
    <div className="ry-stack-file">
      <AreaField {...field} mono warning={refused} onChange={change} />
      <Button variant="link" isInline size="sm" onClick={() => picker.current?.click()}>
        {choose}
      </Button>
      <input
        ref={picker}
        type="file"
        hidden
        data-testid={`${field.id}-file`}
        onChange={({ target }) => {
          const file = target.files?.[0];
          if (file) void load(file);
          // Reset the input so that the same file can be selected again.
          target.value = '';
        }}
      />
    </div>
  );
}
