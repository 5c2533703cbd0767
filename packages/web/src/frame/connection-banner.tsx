import { useConnection } from '../api/live.ts';
import { Alert } from '../components/feedback/alert.tsx';
import { useT } from '../i18n/index.ts';

/**
 * Warns that the page may be out of date while the connection is lost. It overlays the page to avoid a layout
 * shift.
 */
export function ConnectionBanner() {
  const t = useT();
  const connection = useConnection();
  return (
    <div className="ry-connection" role="status">
      {connection === 'lost' ? <Alert isInline variant="warning" title={t('connection.lost')} /> : null}
    </div>
  );
}
