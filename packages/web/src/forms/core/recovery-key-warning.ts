import { recoveryKeyInfo } from '@ryokan/api/methods/backup/backup-verification.ts';
import { useCan } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { useT } from '../../i18n/index.ts';

/** Returns the warning for a field that turns on encryption while the node recovery key has not been stored. */
export function useRecoveryKeyWarning(encrypts: boolean): string | undefined {
  const t = useT();
  const enabled = useCan()('/', 'Sys.Audit') && encrypts;
  const { data } = useCall(recoveryKeyInfo, {}, { enabled });
  return enabled && data && data.created === undefined ? t('form.storeRecoveryKey') : undefined;
}
