import { AlertActionLink } from '@patternfly/react-core';
import {
  notificationTemplates,
  notificationTemplatesConfirm,
} from '@ryokan/api/methods/cluster/notification-extensions.ts';
import { useCan } from '../../../api/privileges.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { api } from '../../../api/session.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { toastError } from '../../../components/feedback/toasts.tsx';
import { useT } from '../../../i18n/index.ts';

/** Offers to activate the templates that were saved with a release that ignored them. */
export function TemplateNotice() {
  const t = useT();
  const can = useCan();
  const { data = [] } = useCall(
    notificationTemplates,
    {},
    { enabled: can('/mapping/notifications', 'Mapping.Modify') },
  );
  const names = data.filter(({ status }) => status === 'unconfirmed').map(({ name }) => name);
  if (names.length === 0) return null;
  const label = t('notification.useTemplates');
  const confirm = () =>
    api.call(notificationTemplatesConfirm, {}).then(
      () => invalidate(notificationTemplates),
      (error: unknown) => toastError(label, error),
    );
  return (
    <Alert
      isInline
      variant="info"
      title={t('notification.unusedTemplates')}
      actionLinks={<AlertActionLink onClick={confirm}>{label}</AlertActionLink>}
    >
      {names.join(', ')}
    </Alert>
  );
}
