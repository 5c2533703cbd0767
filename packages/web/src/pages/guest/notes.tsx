import { Button, TextArea } from '@patternfly/react-core';
import { useState } from 'react';
import { kindOf } from '../../api/guest-kinds.ts';
import type { Guest } from '../../api/rows.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { Panel } from '../../components/facts.tsx';
import { useT } from '../../i18n/index.ts';
import { useMayEdit } from './config/config-privileges.ts';

/** Shows the notes of a guest as plain text, with inline editing. */
export function Notes({ guest, text, loaded }: { guest: Guest; text: string; loaded: boolean }) {
  const t = useT();
  const may = useMayEdit(guest);
  const [draft, setDraft] = useState<string>();
  const [busy, setBusy] = useState(false);
  const save = async () => {
    setBusy(true);
    const change = draft ? { description: draft } : { delete: 'description' };
    const done = await run(t('notes.saveFailed'), async () => {
      const { node, vmid } = guest;
      await api.call(kindOf(guest).setConfig, { node, vmid, ...change });
      return true;
    });
    setBusy(false);
    // Keep the draft if saving failed.
    if (done) setDraft(undefined);
  };
  const editing = draft !== undefined;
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
          <Button variant="link" size="sm" isDisabled={!loaded} onClick={() => setDraft(text)}>
            {t('action.edit')}
          </Button>
        )
      }
    >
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
