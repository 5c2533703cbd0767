/** Results of the checks that a form runs before it is submitted. */
import { Button, HelperText, HelperTextItem } from '@patternfly/react-core';
import { useT } from '../../i18n/index.ts';

/** An action that removes the cause of an error or warning. */
export interface Remedy {
  readonly text: string;
  readonly run: () => unknown;
  /** Submits the form after `run`, as in "Eject and migrate". Otherwise the form stays open. */
  readonly submits?: boolean;
}

export interface Check {
  /** An error keeps the form from being submitted. */
  readonly state: 'error' | 'warning' | 'info';
  readonly text: string;
  readonly remedy?: Remedy | undefined;
}

const order = ['error', 'warning', 'info'] as const;
const variants = { error: 'error', warning: 'warning', info: 'default' } as const;
const spoken = { error: 'alert.danger', warning: 'alert.warning', info: 'alert.info' } as const;

/** Lists the results, errors first. */
export function Checks(props: {
  checks: readonly Check[];
  isChecking?: boolean;
  isBusy?: boolean;
  onRemedy: (remedy: Remedy) => void;
}) {
  const t = useT();
  const checks = order.flatMap((state) => props.checks.filter((check) => check.state === state));
  return (
    <div className="ry-checks" role="status">
      <HelperText>
        {props.isChecking ? <HelperTextItem>{t('form.checking')}</HelperTextItem> : null}
        {checks.map(({ state, text, remedy }) => (
          <HelperTextItem key={text} variant={variants[state]} screenReaderText={t(spoken[state])}>
            {text}
            {remedy ? (
              <Button
                variant="secondary"
                size="sm"
                isDisabled={props.isBusy ?? false}
                onClick={() => props.onRemedy(remedy)}
              >
                {remedy.text}
              </Button>
            ) : null}
          </HelperTextItem>
        ))}
      </HelperText>
    </div>
  );
}
