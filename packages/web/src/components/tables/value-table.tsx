/** A table of names, values and actions. On phones, each value is shown below its name. */
import { Button } from '@patternfly/react-core';
import type { CSSProperties, ReactNode } from 'react';
import { useT } from '../../i18n/index.ts';

export function ValueTable(props: {
  label: string;
  /** Heading of the first column. */
  name: string;
  /** Heading of the second column. */
  value: string;
  className?: string;
  nameClass?: string;
  /** `ValueRow` elements. */
  children: ReactNode;
}) {
  const t = useT();
  return (
    <div className="ry-table-scroller" tabIndex={0} role="region" aria-label={props.label}>
      <table className={['ry-table ry-hardware-table', props.className].filter(Boolean).join(' ')}>
        <caption className="ry-hidden">{props.label}</caption>
        <thead>
          <tr>
            <th scope="col" className={props.nameClass ?? 'ry-device-column'}>
              {props.name}
            </th>
            <th scope="col">{props.value}</th>
            <th scope="col">
              <span className="ry-hidden">{t('table.actions')}</span>
            </th>
          </tr>
        </thead>
        <tbody>{props.children}</tbody>
      </table>
    </div>
  );
}

export function ValueRow(props: {
  name: ReactNode;
  children: ReactNode;
  actions?: ReactNode;
  /** Whether the row has a change that is pending until the next start. */
  pending?: boolean;
  /** Button below the value that reverts the pending change. */
  revert?: { readonly device: string; readonly disabled?: boolean; readonly onClick: () => void } | undefined;
  className?: string | undefined;
  style?: CSSProperties;
  /** Makes the whole row clickable. It should do the same as the row's main button. */
  onOpen?: (() => void) | undefined;
}) {
  const t = useT();
  const { onOpen, revert } = props;
  const className = [
    props.pending ? 'ry-row-pending' : '',
    onOpen ? 'ry-clickable' : '',
    props.className,
  ].filter(Boolean);
  return (
    // Keyboard and screen reader users use the button in the row instead of the row click.
    <tr
      className={className.join(' ') || undefined}
      style={props.style}
      onClick={(event) => {
        const isOnControl = (event.target as Element).closest('a, button, input, label, [role=menu]');
        // Selecting text must not open the form.
        if (onOpen && !isOnControl && window.getSelection()?.toString() === '') onOpen();
      }}
    >
      <th scope="row">{props.name}</th>
      <td>
        <div className="ry-value">
          {props.children}
          {revert ? (
            <div>
              <RowButton
                text={t('action.revert')}
                label={t('action.revertOf', { device: revert.device })}
                disabled={revert.disabled ?? false}
                onClick={revert.onClick}
              />
            </div>
          ) : null}
        </div>
      </td>
      <td className="ry-actions-cell">{props.actions}</td>
    </tr>
  );
}

/** A heading for a group of rows. */
export function ValueGroup({ title }: { title: string }) {
  return (
    <tr className="ry-group-row">
      <th scope="rowgroup" colSpan={3}>
        {title}
      </th>
    </tr>
  );
}

/** A row action button. `label` tells screen readers which row the action applies to. */
export function RowButton(props: { text: string; label: string; disabled?: boolean; onClick: () => void }) {
  return (
    <Button
      variant="link"
      size="sm"
      isInline
      isDisabled={props.disabled ?? false}
      onClick={props.onClick}
      aria-label={props.label}
    >
      {props.text}
    </Button>
  );
}

/**
 * Shows a pending change as the old value struck through with the new value below it. Both have hidden labels
 * for screen readers.
 */
export function Change(props: {
  /** Undefined if there is no current value. */
  before: ReactNode | undefined;
  after: ReactNode;
  /** Screen reader labels, such as `Now` and `After the next start`. */
  beforeLabel: string;
  afterLabel: string;
  /** Reasons why the change has not been applied yet. */
  reasons?: readonly string[] | undefined;
}) {
  return (
    <span className="ry-pending">
      {props.before === undefined ? null : (
        <del>
          <span className="ry-hidden">{props.beforeLabel}: </span>
          {props.before}
        </del>
      )}
      <ins>
        <span className="ry-hidden">{props.afterLabel}: </span>
        {props.after}
      </ins>
      {props.reasons?.map((reason) => (
        <small key={reason}>{reason}</small>
      ))}
    </span>
  );
}
