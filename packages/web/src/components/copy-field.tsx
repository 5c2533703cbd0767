import { ClipboardCopy } from '@patternfly/react-core';
import { useT } from '../i18n/index.ts';

/** A read-only line of text with a copy button. */
export function CopyField({ label, text }: { label: string; text: string }) {
  const t = useT();
  const tips = { hoverTip: t('action.copy'), clickTip: t('action.copied') };
  return (
    <ClipboardCopy isReadOnly isCode textAriaLabel={label} {...tips}>
      {text}
    </ClipboardCopy>
  );
}
