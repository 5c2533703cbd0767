import { ToggleGroup, ToggleGroupItem } from '@patternfly/react-core';
import { cloudInitDump } from '@ryokan/api/methods/qemu/qemu-cloudinit.ts';
import { useState } from 'react';
import { useCall } from '../../../../api/query.ts';
import { Dialog } from '../../../../components/dialog.tsx';
import { ErrorNotice } from '../../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../../components/feedback/loading.tsx';
import { type PlainKey, useT } from '../../../../i18n/index.ts';

const kinds: readonly (readonly ['user' | 'network' | 'meta', PlainKey])[] = [
  ['user', 'cloudinit.fileUser'],
  ['network', 'word.network'],
  ['meta', 'cloudinit.fileMeta'],
];

/** Shows the cloud-init files that the node generates from the current config. */
export default function PreviewDialog(props: { node: string; vmid: number; onClose: () => void }) {
  const t = useT();
  const { node, vmid } = props;
  const [type, setType] = useState<'user' | 'network' | 'meta'>('user');
  const { data, error, refetch } = useCall(cloudInitDump, { node, vmid, type }, { staleTime: 0 });
  return (
    <Dialog
      size="medium"
      title={t('cloudinit.preview')}
      about={t('cloudinit.previewBody')}
      onClose={props.onClose}
    >
      <ToggleGroup aria-label={t('cloudinit.preview')} isCompact>
        {kinds.map(([kind, label]) => (
          <ToggleGroupItem
            key={kind}
            text={t(label)}
            isSelected={kind === type}
            onChange={() => setType(kind)}
          />
        ))}
      </ToggleGroup>
      {error ? (
        <ErrorNotice error={error} onRetry={refetch} />
      ) : data === undefined ? (
        <Loading />
      ) : (
        <pre className="ry-code" tabIndex={0}>
          {data}
        </pre>
      )}
    </Dialog>
  );
}
