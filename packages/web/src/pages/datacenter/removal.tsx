/** Confirmation dialog for removing a user, token or group. */
import { groupList, userList } from '@ryokan/api/methods/access/access.ts';
import type { ApiRequest } from '../../api/request.ts';
import { ConfirmDialog } from '../../components/confirm-dialog.tsx';
import { useT } from '../../i18n/index.ts';

/** A removal that awaits confirmation, with the texts to display and the API call that performs it. */
export interface Removal {
  readonly name: string;
  readonly body: string;
  readonly request: ApiRequest;
}

export function RemovalDialog({ removal, onClose }: { removal: Removal | undefined; onClose: () => void }) {
  const t = useT();
  if (!removal) return null;
  return (
    <ConfirmDialog
      title={t('access.removeTitle', { name: removal.name })}
      confirm={t('action.remove')}
      onClose={onClose}
      request={removal.request}
      refresh={[userList, groupList]}
    >
      <p>{removal.body}</p>
    </ConfirmDialog>
  );
}
