import { Button } from '@patternfly/react-core';
import { CodeBlock } from '../../../components/code-block.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { QrCode } from '../../../components/qr-code.tsx';
import '../../../components/paper.css';
import { useT } from '../../../i18n/index.ts';

/**
 * Shows a key for the user to copy, photograph or print. The key is displayed only once, so the dialog can
 * only be closed with its button.
 */
export function KeyDialog(props: {
  readonly title: string;
  /** Label displayed above the key. */
  readonly label: string;
  readonly text: string;
  readonly onClose: () => void;
}) {
  const t = useT();
  const { title, label, text, onClose } = props;
  return (
    <Dialog
      title={title}
      size="medium"
      buttons={
        <>
          <Button onClick={onClose}>{t('storageKey.kept')}</Button>
          <Button variant="secondary" onClick={() => window.print()}>
            {t('storageKey.print')}
          </Button>
        </>
      }
    >
      <div className="ry-form-rows ry-print">
        <Alert isInline variant="warning" title={t('storageKey.once')}>
          {t('storageKey.onceBody')}
        </Alert>
        <p className="ry-print-only">
          Ryokan {location.hostname}: {title}, {new Date().toLocaleDateString()}
        </p>
        <CodeBlock title={label} text={text} />
        <div className="ry-qr">
          <QrCode text={text} label={t('storageKey.qr')} />
        </div>
      </div>
    </Dialog>
  );
}
