import { Button } from '@patternfly/react-core';
import CloseIcon from '@patternfly/react-icons/dist/esm/icons/rh-microns-close-icon';
import { useT } from '../i18n/index.ts';

/**
 * Close icon of a `Modal`, which must be its first child. It replaces the icon that PatternFly adds for
 * `onClose`, whose label cannot be translated.
 */
export function DialogCloseButton({ onClick }: { onClick: () => void }) {
  const t = useT();
  return (
    <div className="pf-v6-c-modal-box__close">
      <Button variant="plain" aria-label={t('action.close')} icon={<CloseIcon />} onClick={onClick} />
    </div>
  );
}
