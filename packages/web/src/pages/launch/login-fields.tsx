import type { OfferedImage } from '@ryokan/api/methods/guests/launch.ts';
import { useState } from 'react';
import { useShownState } from '../../forms/core/shown-state.ts';
import { TextField } from '../../forms/fields.tsx';
import type { Check } from '../../forms/form-dialog.tsx';
import { SshKeysField, saveSshKeys, useSavedSshKeys } from '../../forms/ssh-keys-field.tsx';
import { useT } from '../../i18n/index.ts';
import { saveFile } from '../../util/save-file.ts';
import { generateKeyPair, keyFileOf, newKeyFileName } from './key-pair.ts';
import { isStackImage } from './stack-fields.tsx';

/** The keys and the password of a launch. A template has its own login, so it needs neither. An application has none, and a stack gets the saved keys. */
export function useLoginFields(image: OfferedImage | undefined) {
  const [isTemplate, hasSsh] = [image?.kind === 'template', image?.ssh !== 0];
  const t = useT();
  const saved = useSavedSshKeys();
  const [edited, setEdited] = useState<string>();
  const [password, setPassword] = useShownState(!isTemplate, '');
  const keys = edited ?? saved?.join('\n') ?? '';
  const generate = async () => {
    const file = newKeyFileName();
    const { privateKey, publicKey } = await generateKeyPair(file);
    await saveSshKeys(publicKey);
    saveFile(file, privateKey, 'application/x-pem-file');
    setEdited(publicKey);
  };
  const checks: Check[] = [];
  if (image?.application || isStackImage(image)) return { params: {}, checks, isComplete: true };
  // These are hints, not errors, because the form opens with them. `isComplete` keeps it from being submitted.
  if (!hasSsh) checks.push({ state: 'info', text: t('launch.noSsh') });
  else if (!isTemplate && keys.trim() === '')
    checks.push({
      state: password ? 'warning' : 'info',
      text: t('launch.noKey'),
      remedy: { text: t('launch.generateKey'), run: generate },
    });
  return {
    params: { 'ssh-public-keys': keys, ...(password ? { password } : {}) },
    keyFile: keyFileOf(keys),
    checks,
    isComplete: password !== '' || checks.length === 0,
    keysField: <SshKeysField id="ssh-public-keys" value={keys} onChange={setEdited} />,
    passwordField: isTemplate ? null : (
      <TextField
        id="password"
        type="password"
        label={t(hasSsh ? 'launch.password' : 'launch.requiredPassword')}
        required={!hasSsh}
        value={password}
        onChange={setPassword}
      />
    ),
  };
}
