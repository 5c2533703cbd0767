import { ToggleGroup, ToggleGroupItem } from '@patternfly/react-core';
import { useState } from 'react';
import { hasAreaPrivilege } from '../../api/session.ts';
import { type PlainKey, useT } from '../../i18n/index.ts';
import { UploadDialog } from '../upload-dialog.tsx';
import BuildDialog from './build-dialog.tsx';
import CatalogueDialog, { type TemplateDialogProps } from './catalogue-dialog.tsx';
import OciDialog from './oci-dialog.tsx';

type Source = 'build' | 'catalogue' | 'oci' | 'upload';

/** Sources of container templates. The catalog is never empty, because every node has built-in entries. */
const sources: readonly (readonly [source: Source, title: PlainKey, reachesOut: boolean])[] = [
  ['catalogue', 'newct.catalogue', false],
  ['oci', 'templates.sourceOci', true],
  ['build', 'templates.sourceBuild', true],
  ['upload', 'upload.open', false],
];

const dialogs = { build: BuildDialog, oci: OciDialog, catalogue: CatalogueDialog } as const;

/** Dialog for adding a container template from any source. */
export default function TemplateDialog(props: Omit<TemplateDialogProps, 'header'>) {
  const t = useT();
  const offered = sources.filter(
    ([, , needsNetworkAccess]) => !needsNetworkAccess || hasAreaPrivilege('nodes', 'Sys.AccessNetwork'),
  );
  const [source, setSource] = useState<Source>(offered[0]?.[0] ?? 'upload');
  const header = (
    <ToggleGroup aria-label={t('newct.source')} className="ry-dialog-switch">
      {offered.map(([key, title]) => (
        <ToggleGroupItem
          key={key}
          text={t(title)}
          isSelected={key === source}
          onChange={() => setSource(key)}
        />
      ))}
    </ToggleGroup>
  );
  if (source === 'upload') return <UploadDialog {...props} header={header} content="vztmpl" />;
  const Dialog = dialogs[source];
  return <Dialog {...props} header={header} />;
}
