/** Lazy-loads the storage form and its translations when the dialog opens. */
import { Suspense } from 'react';
import { lazyPage } from '../../../i18n/lazy-page.ts';
import type { StorageDefinition } from './storage-definition.ts';

export type { StorageDefinition };

const StorageForm = lazyPage('storages', () => import('./storage-form.tsx'));

export function StorageDialog(props: { definition?: StorageDefinition | undefined; onClose: () => void }) {
  return (
    <Suspense fallback={null}>
      <StorageForm {...props} />
    </Suspense>
  );
}
