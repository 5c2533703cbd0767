import { Button, TextArea } from '@patternfly/react-core';
import { useState } from 'react';
import { kindOf } from '../../api/guest-kinds.ts';
import type { Config } from '../../api/hooks.ts';
import { invalidate } from '../../api/query.ts';
import type { Guest } from '../../api/rows.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { Panel } from '../../components/facts.tsx';
import { useLeaveGuard } from '../../forms/core/unsaved-input.ts';
import { useT } from '../../i18n/index.ts';
import { useMayEdit } from './config/config-privileges.ts';
import { configReads } from './config/use-entries.ts';
import { useNotesGuard } from './notes-guard.tsx';

/** Shows the notes of a guest as plain text, with inline editing. */
export function Notes({ guest, text, isLoaded }: { guest: Guest; text: string; isLoaded: boolean }) {
  const t = useT();
  const may = useMayEdit(guest);
  const [draft, setDraft] = useState<string>();
  const [original, setOriginal] = useState(text);
  const [busy, setBusy] = useState(false);
  const guard = useNotesGuard();
  const save = async () => {
    setBusy(true);
    const change = draft ? { description: draft } : { delete: 'description' };
    const done = await run(t('notes.saveFailed'), async () => {
      const { node, vmid } = guest;
      const { description, digest }: Config = await api.call(kindOf(guest).config, { node, vmid });
      guard.assertSeen(original, String(description ?? ''));
      await api.call(kindOf(guest).setConfig, { node, vmid, ...change, digest });
      return true;
    });
    await invalidate(...configReads);
    setBusy(false);
    // Keep the draft if saving failed.
    if (done) setDraft(undefined);
  };
  const edit = () => {
    guard.reset();
    setOriginal(text);
    setDraft(text);
  };
  const editing = draft !== undefined;
  useLeaveGuard(() => editing && draft !== original);
  return (
    <Panel
      title={t('notes.title')}
      actions={
        editing ? (
          <>
            <Button variant="primary" size="sm" onClick={save} isLoading={busy} isDisabled={busy}>
              {t('action.save')}
            </Button>
            <Button variant="link" size="sm" onClick={() => setDraft(undefined)}>
              {t('action.cancel')}
            </Button>
          </>
        ) : !may.key('description') ? null : (
          <Button variant="link" size="sm" isDisabled={!isLoaded} onClick={edit}>
            {t('action.edit')}
          </Button>
        )
      }
    >
      {editing ? guard.notice : null}
      {editing ? (
        <TextArea
          aria-label={t('notes.title')}
          value={draft}
          onChange={(_, value) => setDraft(value)}
          rows={7}
          resizeOrientation="vertical"
          autoFocus
        />
      ) : text ? (
        <p className="ry-notes">{text}</p>
      ) : (
        <p className="ry-subtle">{t('notes.empty')}</p>
      )}
    </Panel>
  );
}
