import { Button } from '@patternfly/react-core';
import { useNavigate } from 'react-router';
import { useT } from '../../i18n/index.ts';
import { useMayCreateGuest } from '../../pages/create/may-create.ts';
import { Empty } from './empty.tsx';

/** Empty state for a node or datacenter without guests, with buttons to create the first one. */
export function NoGuests({ node }: { node?: string }) {
  const t = useT();
  const navigate = useNavigate();
  const mayCreate = useMayCreateGuest();
  const query = node ? `?${new URLSearchParams({ node })}` : '';
  return (
    <Empty
      of="guests"
      title={t('summary.noGuests')}
      action={
        mayCreate ? (
          <>
            <Button onClick={() => navigate(`/create/launch?image=qemu/tiny${query.replace('?', '&')}`)}>
              {t('summary.launchTiny')}
            </Button>
            <Button variant="secondary" onClick={() => navigate(`/create/qemu${query}`)}>
              {t('create.vm')}
            </Button>
            <Button variant="secondary" onClick={() => navigate(`/create/lxc${query}`)}>
              {t('create.container')}
            </Button>
          </>
        ) : null
      }
    >
      {t('summary.firstGuest')}
    </Empty>
  );
}
