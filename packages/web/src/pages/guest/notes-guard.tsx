/** Keeps an editor from overwriting notes that another user has saved since editing began. */
import { digestMismatch } from '@ryokan/api/errors.ts';
import { useState } from 'react';
import { Alert } from '../../components/feedback/alert.tsx';
import { useT } from '../../i18n/index.ts';

/** A digest alone would also refuse the notes after a change of any other option. */
export function useNotesGuard() {
  const t = useT();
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
        <Alert isInline variant="warning" title={t('notes.changed')}>
          <p className="ry-notes">{conflicting.trim() ? conflicting : t('notes.empty')}</p>
        </Alert>
      ),
  };
}
