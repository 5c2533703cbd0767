import { Button } from '@patternfly/react-core';
import { lazy, Suspense, useMemo, useState } from 'react';
import { useResources } from '../../api/hooks.ts';
import { useCan } from '../../api/privileges.ts';
import { isGuest } from '../../api/rows.ts';
import { NoGuests } from '../../components/feedback/no-guests.tsx';
import { ResourceTable } from '../../components/tables/resource-table.tsx';
import { useT } from '../../i18n/index.ts';
import type { NodeTabProps } from './node-page.tsx';

const MissingDisksDialog = lazy(() => import('../datacenter/backup/missing-disks-dialog.tsx'));

export default function NodeGuests({ node }: NodeTabProps) {
  const t = useT();
  const { rows } = useResources();
  const guests = useMemo(() => rows.filter((row) => isGuest(row) && row.node === node), [rows, node]);
  const can = useCan();
  const [isRestoring, setRestoring] = useState(false);
  const actions =
    can('/', 'Sys.Modify') && can('/', 'Datastore.Allocate') ? (
      <Button variant="secondary" onClick={() => setRestoring(true)}>
        {t('task.restoremissing')}
      </Button>
    ) : undefined;
  return (
    <>
      <ResourceTable
        hideNode
        label={t('tab.guests')}
        rows={guests}
        actions={actions}
        empty={<NoGuests node={node} />}
      />
      <Suspense fallback={null}>
        {isRestoring ? <MissingDisksDialog node={node} onClose={() => setRestoring(false)} /> : null}
      </Suspense>
    </>
  );
}
