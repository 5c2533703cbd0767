import { Button, Modal, ModalBody, ModalFooter, ModalHeader } from '@patternfly/react-core';
import { type ReactNode, useId, useRef, useState } from 'react';
import { useLeaveGuard, useUnsavedInput } from '../forms/core/unsaved-input.ts';
import { useT } from '../i18n/index.ts';
import { DialogCloseButton } from './dialog-close-button.tsx';

export interface DialogProps {
  readonly title: string;
  /** Description shown below the title. */
  readonly about?: string | undefined;
  /** `medium` for long texts, `large` for tables. */
  readonly size?: 'small' | 'medium' | 'large';
  /** Shows a warning icon next to the title. */
  readonly danger?: boolean;
  /** CSS selector of the element that receives the initial focus. */
  readonly focus?: string;
  /** Footer buttons, primary button first. Defaults to a Close button. */
  readonly buttons?: ReactNode;
  /** If omitted, only a button can close the dialog. Omit it for content that is shown only once. */
  readonly onClose?: () => void;
  /** Whether the input has been sent, so that closing the dialog discards nothing. */
  readonly isSubmitted?: boolean;
  readonly children: ReactNode;
}

/**
 * Base dialog with a title, body and buttons. Use `FormDialog` for forms and `ConfirmDialog` for
 * confirmations. Esc, the close icon and leaving the page ask before they discard the input of a form.
 */
export function Dialog(props: DialogProps) {
  const t = useT();
  const title = useId();
  const { about, focus, onClose } = props;
  const input = useUnsavedInput();
  const [wasAsked, setAsked] = useState(false);
  const isAsking = wasAsked && !props.isSubmitted;
  const lastFocus = useRef<Element>(null);
  const mustAsk = () => !props.isSubmitted && input.exists();
  // A dialog that has replaced its form with a result has nothing to lose.
  useLeaveGuard(() => mustAsk() && document.querySelector(`[aria-labelledby="${title}"] form`) !== null);
  const dismiss = () => {
    if (!mustAsk()) return onClose?.();
    lastFocus.current = document.activeElement;
    setAsked(true);
  };
  const keepEditing = () => {
    setAsked(false);
    if (lastFocus.current instanceof HTMLElement) lastFocus.current.focus();
  };
  const onEscape = (event: KeyboardEvent) => {
    // Every open dialog receives the key, but it is meant for the topmost one.
    const topmost = [...document.querySelectorAll('[aria-modal="true"]')].at(-1);
    if (topmost?.getAttribute('aria-labelledby') !== title) return;
    // The focus trap would release the focus although the dialog stays open.
    if (!onClose || mustAsk()) event.stopPropagation();
    if (isAsking) keepEditing();
    else if (onClose) dismiss();
  };
  return (
    <Modal
      isOpen
      variant={props.size ?? 'small'}
      aria-labelledby={title}
      onEscapePress={onEscape}
      {...(focus === undefined ? {} : { elementToFocus: focus })}
    >
      {onClose ? <DialogCloseButton onClick={dismiss} /> : null}
      <ModalHeader
        title={props.title}
        labelId={title}
        {...(about === undefined ? {} : { description: about })}
        {...(props.danger ? { titleIconVariant: 'warning', titleScreenReaderText: t('alert.warning') } : {})}
      />
      <ModalBody {...input.events} onInput={() => setAsked(false)}>
        {props.children}
      </ModalBody>
      <ModalFooter>
        {isAsking ? (
          <div className="ry-discard">
            <strong role="alert">{t('form.discardQuestion')}</strong>
            <Button autoFocus onClick={keepEditing}>
              {t('form.keepEditing')}
            </Button>
            <Button variant="secondary" isDanger onClick={onClose}>
              {t('form.discard')}
            </Button>
          </div>
        ) : (
          (props.buttons ?? (
            <Button variant="secondary" onClick={onClose}>
              {t('action.close')}
            </Button>
          ))
        )}
      </ModalFooter>
    </Modal>
  );
}
