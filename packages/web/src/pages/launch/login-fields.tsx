import { useState } from 'react';
import { useShownState } from '../../forms/core/shown-state.ts';
import { TextField } from '../../forms/fields.tsx';
import type { Check } from '../../forms/form-dialog.tsx';
import { SshKeysField, saveSshKeys, useSavedSshKeys } from '../../forms/ssh-keys-field.tsx';
import { useT } from '../../i18n/index.ts';
import { saveFile } from '../../util/save-file.ts';
import { generateKeyPair, keyFileOf, newKeyFileName } from './key-pair.ts';

/** The keys and the password of a launch. A template has its own login, so it needs neither. */
export function useLoginFields(isTemplate: boolean, hasSsh: boolean) {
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
  if (!hasSsh) checks.push({ state: password ? 'info' : 'error', text: t('launch.noSsh') });
  else if (!isTemplate && keys.trim() === '')
    checks.push({
      state: password ? 'warning' : 'error',
      text: t('launch.noKey'),
      remedy: { text: t('launch.generateKey'), run: generate },
    });
  return {
    params: { 'ssh-public-keys': keys, ...(password ? { password } : {}) },
    keyFile: keyFileOf(keys),
    checks,
    keysField: <SshKeysField id="ssh-public-keys" value={keys} onChange={setEdited} />,
    passwordField: isTemplate ? null : (
      <TextField
        id="password"
        type="password"
        label={t('launch.password')}
        value={password}
        onChange={setPassword}
      />
    ),
  };
}
