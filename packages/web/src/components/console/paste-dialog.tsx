import { useFields } from '../../forms/core/use-fields.ts';
import { AreaField, SelectField } from '../../forms/fields.tsx';
import { FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { type Keyboard, layoutNames, untypable } from './keyboard-layout.ts';

/** Sends text to a VM. It is typed completely or not at all, because a command with gaps is another command. */
export function PasteDialog(props: {
  layout: string;
  keyboard: Keyboard;
  onLayout: (layout: string) => void;
  onClose: () => void;
  onClipboard: (text: string) => void;
  onType: (text: string) => void;
}) {
  const t = useT();
  const [{ text }, bind] = useFields({ text: '' });
  const { layout } = props;
  const characters = untypable(text, props.keyboard);
  return (
    <FormDialog
      title={t('console.paste')}
      submit={t('console.type')}
      ready={text !== '' && characters === ''}
      onSubmit={async () => props.onType(text)}
      others={[
        { text: t('console.setClipboard'), disabled: !text, run: async () => props.onClipboard(text) },
      ]}
      onClose={props.onClose}
    >
      <AreaField
        {...bind('text', 'paste-text')}
        label={t('console.pasteTitle')}
        help={t('console.pasteHelp')}
        problem={characters ? t('console.untypable', { layout, characters }) : undefined}
        mono
        rows={6}
      />
      <SelectField
        id="paste-layout"
        label={t('console.layout')}
        value={layout}
        onChange={props.onLayout}
        choices={layoutNames}
      />
    </FormDialog>
  );
}
