/** The field in which the user types the name of an object before a dialog destroys it. */
import { useT } from '../../i18n/index.ts';
import { TextField } from '../fields.tsx';
import { useShownState } from './shown-state.ts';

export interface Confirmation {
  readonly label: string;
  readonly accepted: readonly (string | undefined)[];
}

export function useConfirmation(confirmation: Confirmation | undefined) {
  const t = useT();
  const [typed, setTyped] = useShownState(confirmation !== undefined, '');
  const isMissing =
    confirmation !== undefined && (typed.trim() === '' || !confirmation.accepted.includes(typed.trim()));
  const check = () => (isMissing ? t('form.mismatch') : undefined);
  const field = confirmation && (
    <TextField
      id="confirm"
      label={confirmation.label}
      required
      mono
      check={check}
      value={typed}
      onChange={setTyped}
    />
  );
  return { isMissing, field };
}
