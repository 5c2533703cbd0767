import { useEffect } from 'react';
import { useT } from '../../i18n/index.ts';
import { cancelUploads, useRunningUploads } from './running-uploads.ts';

/** Shows the running uploads on every page, and ends them when the user logs out. */
export function UploadList() {
  const t = useT();
  useEffect(() => cancelUploads, []);
  return useRunningUploads().map(({ id, name, total, phase, samples, cancel }) => (
    <div key={id} className="ry-upload">
      <span className="ry-ellipsis">{t('upload.running', { name })}</span>
      <progress aria-label={name} max={total} value={samples.at(-1)?.sent} />
      {phase === 'sending' ? (
        <button type="button" className="ry-link" onClick={cancel}>
          {t('upload.cancel')}
        </button>
      ) : (
        <span className="ry-subtle ry-ellipsis">{t('upload.storing')}</span>
      )}
    </div>
  ));
}
