/** Wraps PatternFly's alert so that screen readers announce its variant in the UI language. */
// biome-ignore lint/style/noRestrictedImports: this file is the wrapper
import { type AlertProps, Alert as PatternFlyAlert } from '@patternfly/react-core';
import { type PlainKey, useT } from '../../i18n/index.ts';

const kinds: Readonly<Record<NonNullable<AlertProps['variant']>, PlainKey>> = {
  custom: 'alert.info',
  info: 'alert.info',
  success: 'alert.success',
  warning: 'alert.warning',
  danger: 'alert.danger',
};

export function Alert(props: AlertProps) {
  const t = useT();
  return (
    <PatternFlyAlert
      // The default, h4, would skip levels in the outline of most pages.
      component="p"
      variantLabel={t(kinds[props.variant ?? 'custom'])}
      toggleAriaLabel={t('alert.details')}
      {...props}
    />
  );
}
