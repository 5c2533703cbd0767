/** Keeps an editor from overwriting notes that another user has saved since editing began. */
import { digestMismatch } from '@ryokan/api/errors.ts';
import { useState } from 'react';
import { Alert } from '../../components/feedback/alert.tsx';
import { useT } from '../../i18n/index.ts';

/** A digest alone would also refuse the notes after a change of any other option. `wording` is for a text other than notes. */
export function useNotesGuard(wording?: { readonly title: string; show(stored: string): string }) {
  const t = useT();
  const { title, show } = wording ?? {
    title: t('notes.changed'),
    show: (stored: string) => (stored.trim() ? stored : t('notes.empty')),
  };
  const [conflicting, setConflicting] = useState<string>();
  return {
    /** Throws a conflict unless the user has seen `stored`, either as `original` or in `notice`. */
    assertSeen(original: string, stored: string | undefined = ''): void {
      if (stored.trimEnd() === (conflicting ?? original).trimEnd()) return;
      setConflicting(stored);
      throw digestMismatch();
    },
    reset: () => setConflicting(undefined),
    notice:
      conflicting === undefined ? null : (
        <Alert isInline variant="warning" title={title}>
          <p className="ry-notes">{show(conflicting)}</p>
        </Alert>
      ),
  };
}
