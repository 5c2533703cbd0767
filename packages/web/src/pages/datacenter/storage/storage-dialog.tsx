/** Lazy-loads the storage form and its translations when the dialog opens. */
import { lazy, Suspense } from 'react';
import type { StorageDefinition } from './storage-definition.ts';

export type { StorageDefinition };

const StorageForm = lazy(() => import('./storage-form.tsx'));

export function StorageDialog(props: { definition?: StorageDefinition | undefined; onClose: () => void }) {
  return (
    <Suspense fallback={null}>
      <StorageForm {...props} />
    </Suspense>
  );
}
