import { Button, Checkbox } from '@patternfly/react-core';
import { sshKeyAdd, sshKeyList } from '@ryokan/api/methods/access/ssh-keys.ts';
import { isSshKey, readSshKeys, sshKeyParts } from '@ryokan/api/schema/ssh-keys.ts';
import { useRef } from 'react';
import { invalidate, useCall } from '../api/query.ts';
import { run } from '../api/run.ts';
import { api, session } from '../api/session.ts';
import { useT } from '../i18n/index.ts';
import { localized } from '../i18n/messages.ts';
import { fileText } from './core/file-text.ts';
import { AreaField } from './fields.tsx';

/** Key files are small, so a larger file must have been selected by mistake. */
const maxKeyFileBytes = 64 * 1024;

/**
 * Input for SSH public keys, one per line. Keys can be typed, pasted or loaded from files such as
 * id_ed25519.pub, or selected from those in the user's account.
 */
export function SshKeysField(props: {
  id: string;
  /** API parameter whose errors are shown at this field. Defaults to `id`. */
  name?: string;
  withoutSaved?: boolean;
  value: string;
  onChange: (value: string) => void;
  problem?: string | undefined;
}) {
  const t = useT();
  const picker = useRef<HTMLInputElement>(null);
  const { value, onChange } = props;
  const { problem } = readSshKeys(value);
  const add = async (files: readonly File[]) => {
    const texts = await Promise.all(files.filter((file) => file.size <= maxKeyFileBytes).map(fileText));
    onChange([value.trim(), ...texts.map((text) => text.trim())].filter(Boolean).join('\n'));
  };
  return (
    <div>
      <AreaField
        id={props.id}
        name={props.name ?? props.id}
        label={t('keyField.label')}
        help={t('keyField.help')}
        placeholder="ssh-ed25519 AAAA… me@laptop"
        mono
        value={value}
        onChange={onChange}
        problem={problem ? localized(problem) : props.problem}
      />
      {props.withoutSaved ? null : <SavedKeys id={props.id} value={value} onChange={onChange} />}
      <Button variant="link" isInline size="sm" onClick={() => picker.current?.click()}>
        {t('keyField.file')}
      </Button>
      <input
        ref={picker}
        type="file"
        hidden
        multiple
        accept=".pub,text/plain"
        data-testid="ssh-keys-file"
        onChange={(event) => {
          void add([...(event.target.files ?? [])]);
          // Reset the input so that the same file can be selected again.
          event.target.value = '';
        }}
      />
    </div>
  );
}

export const ownAccount = () => ({ userid: session()?.username ?? '' });

/** Returns the `authorized_keys` lines in the user's account, or undefined until they have been loaded. */
export function useSavedSshKeys(): string[] | undefined {
  return useCall(sshKeyList, ownAccount()).data?.map(({ key }) => key);
}

export async function saveSshKeys(text: string): Promise<void> {
  await api.call(sshKeyAdd, { ...ownAccount(), 'ssh-public-keys': text });
  await invalidate(sshKeyList);
}

const isSameKey = (a: string, b: string) => !a.startsWith('#') && sshKeyParts(a).data === sshKeyParts(b).data;

/** Offers each saved key as a checkbox, and offers to save the other keys in the field. */
function SavedKeys({
  id,
  value,
  onChange,
}: {
  id: string;
  value: string;
  onChange: (value: string) => void;
}) {
  const t = useT();
  const saved = useSavedSshKeys();
  if (!saved) return null;
  const lines = readSshKeys(value).lines ?? value.split('\n');
  const unsaved = lines.filter(
    (line) => !line.startsWith('#') && isSshKey(line) && !saved.some((key) => isSameKey(line, key)),
  );
  return (
    <div>
      {saved.map((key, index) => {
        const { type, data, comment } = sshKeyParts(key);
        const others = lines.filter((line) => !isSameKey(line, key));
        return (
          <Checkbox
            key={key}
            id={`${id}-saved-${index}`}
            label={t('keyField.use', { name: comment || `${type} …${data.slice(-8)}` })}
            isChecked={others.length < lines.length}
            onChange={(_event, isChecked) => onChange((isChecked ? [...others, key] : others).join('\n'))}
          />
        );
      })}
      {unsaved.length > 0 ? (
        <Button
          variant="link"
          isInline
          size="sm"
          onClick={() => void run(t('keyField.saveFailed'), () => saveSshKeys(unsaved.join('\n')))}
        >
          {t('keyField.save')}
        </Button>
      ) : null}
    </div>
  );
}
