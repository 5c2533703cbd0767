import './logs.css';
import { Button } from '@patternfly/react-core';
import { nodeReport } from '@ryokan/api/methods/node/logs.ts';
import { useCall } from '../../api/query.ts';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { useT } from '../../i18n/index.ts';
import { saveFile } from '../../util/save-file.ts';
import type { NodeTabProps } from '../node/node-page.tsx';

export default function SystemReport({ node }: NodeTabProps) {
  const t = useT();
  const save = (text: string) => {
    saveFile(`${node}-report-${new Date().toISOString().slice(0, 10)}.txt`, text, 'text/plain');
  };
  return (
    <Loaded answer={useCall(nodeReport, { node })}>
      {(text) => (
        <div className="ry-data-table">
          <div className="ry-toolbar">
            <span className="ry-subtle">{t('logs.reportNote')}</span>
            <div className="ry-toolbar-actions">
              <Button onClick={() => save(text)}>{t('word.download')}</Button>
            </div>
          </div>
          <pre className="ry-journal" lang="en" role="region" aria-label={t('logs.report')} tabIndex={0}>
            {text}
          </pre>
        </div>
      )}
    </Loaded>
  );
}
