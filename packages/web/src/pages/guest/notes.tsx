import { Button, TextArea } from '@patternfly/react-core';
import { useState } from 'react';
import { kindOf } from '../../api/guest-kinds.ts';
import { invalidate } from '../../api/query.ts';
import type { Guest } from '../../api/rows.ts';
import { run } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { Panel } from '../../components/facts.tsx';
import { Alert } from '../../components/feedback/alert.tsx';
import { useLeaveGuard } from '../../forms/core/unsaved-input.ts';
import { useT } from '../../i18n/index.ts';
import { useMayEdit } from './config/config-privileges.ts';
import { configReads } from './config/use-entries.ts';

/** Shows the notes of a guest as plain text, with inline editing. `digest` belongs to the config with `text`. */
export function Notes({ guest, text, digest }: { guest: Guest; text: string; digest: string | undefined }) {
  const t = useT();
  const may = useMayEdit(guest);
  const [draft, setDraft] = useState<string>();
  const [original, setOriginal] = useState(text);
  const [busy, setBusy] = useState(false);
  const save = async () => {
    setBusy(true);
    const change = draft ? { description: draft } : { delete: 'description' };
    const done = await run(t('notes.saveFailed'), async () => {
      const { node, vmid } = guest;
      await api.call(kindOf(guest).setConfig, { node, vmid, ...change, ...(digest ? { digest } : {}) });
      return true;
    });
    await invalidate(...configReads);
    setBusy(false);
    // Keep the draft if saving failed.
    if (done) setDraft(undefined);
  };
  const edit = () => {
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
          <Button variant="link" size="sm" isDisabled={digest === undefined} onClick={edit}>
            {t('action.edit')}
          </Button>
        )
      }
    >
      {editing && !busy && text !== original ? (
        <Alert isInline variant="warning" title={t('notes.changed')}>
          <p className="ry-notes">{text}</p>
        </Alert>
      ) : null}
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
