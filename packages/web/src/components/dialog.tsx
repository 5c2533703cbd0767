import { Button, Modal, ModalBody, ModalFooter, ModalHeader } from '@patternfly/react-core';
import { type ReactNode, useId } from 'react';
import { useT } from '../i18n/index.ts';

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
  readonly children: ReactNode;
}

/**
 * Base dialog with a title, body and buttons. Use `FormDialog` for forms and `ConfirmDialog` for
 * confirmations.
 */
export function Dialog(props: DialogProps) {
  const t = useT();
  const title = useId();
  const { about, focus, onClose } = props;
  return (
    <Modal
      isOpen
      variant={props.size ?? 'small'}
      aria-labelledby={title}
      {...(onClose ? { onClose } : { onEscapePress: () => undefined })}
      {...(focus === undefined ? {} : { elementToFocus: focus })}
    >
      <ModalHeader
        title={props.title}
        labelId={title}
        {...(about === undefined ? {} : { description: about })}
        {...(props.danger ? { titleIconVariant: 'warning', titleScreenReaderText: t('alert.warning') } : {})}
      />
      <ModalBody>{props.children}</ModalBody>
      <ModalFooter>
        {props.buttons ?? (
          <Button variant="secondary" onClick={onClose}>
            {t('action.close')}
          </Button>
        )}
      </ModalFooter>
    </Modal>
  );
}
