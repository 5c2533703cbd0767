import { backupScreenshot } from '@ryokan/api/methods/backup/backup-verification.ts';
import { isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useGuest } from '../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import type { Volume } from '../../../api/volumes.ts';
import { Badge } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Facts } from '../../../components/facts.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import './test-result.css';

/** Shows the last boot test of a backup, with the screen of the VM. */
export default function TestResultDialog(props: {
  volume: Pick<Volume, 'volid' | 'vmid' | 'ctime' | 'boot-test'>;
  onClose: () => void;
}) {
  const t = useT();
  const can = useCan();
  const format = useFormat();
  const { volid, vmid = 0, ctime, 'boot-test': test } = props.volume;
  const { guest } = useGuest(vmid);
  if (!test) return null;
  const problem = textIn(test, 'problem');
  const when = ctime ? format.dateTime(ctime) : volid;
  const result =
    problem === undefined ? (['bootTest.passed', 'good'] as const) : (['bootTest.failed', 'bad'] as const);
  return (
    <Dialog size="medium" title={t('backup.testTitle', { when })} onClose={props.onClose}>
      <div className="ry-form-rows">
        <Facts
          rows={[
            [
              t('word.result'),
              <Badge key="result" tone={result[1]}>
                {t(result[0])}
              </Badge>,
            ],
            [t('bootTest.time'), format.dateTime(test.time)],
            [t('bootTest.booted'), test.seconds === undefined ? undefined : format.duration(test.seconds)],
            [t('word.reason'), problem && localized(problem)],
          ]}
        />
        {isVmBackup(volid) && guest && canOnGuest(can, guest, 'VM.Console') ? (
          <Screenshot node={test.node} vmid={vmid} volume={volid} />
        ) : null}
      </div>
    </Dialog>
  );
}

function Screenshot({ node = '', vmid, volume }: { node: string | undefined; vmid: number; volume: string }) {
  const t = useT();
  const { data, error, isLoading } = useCall(
    backupScreenshot,
    { node, vmid, volume },
    { enabled: node !== '' },
  );
  if (isLoading) return <Loading />;
  if (error) return <ErrorNotice error={error} />;
  if (!data?.screenshot) return <p className="ry-subtle">{t('bootTest.noScreenshot')}</p>;
  return (
    <img
      className="ry-screenshot"
      src={`data:image/png;base64,${data.screenshot}`}
      alt={t('bootTest.screenshot')}
    />
  );
}
