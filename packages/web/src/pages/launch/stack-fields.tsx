import type { LaunchedGuest, OfferedImage } from '@ryokan/api/methods/guests/launch.ts';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import { useShownState } from '../../forms/core/shown-state.ts';
import { CheckField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import { forgetDraft, keepDraft } from '../guest/stack/drafts.ts';
import { noTexts, useProjectFields } from '../guest/stack/project-fields.tsx';

export const isStackImage = (image: OfferedImage | undefined): boolean => image?.image === stackImage;

/** The Compose file, .env and port forwarding of a stack. They are empty for other images. */
export function useStackFields(image: OfferedImage | undefined, canForward: boolean) {
  const t = useT();
  const { texts, fields, isComplete } = useProjectFields('new', noTexts);
  const [forward, setForward] = useShownState(canForward, true);
  if (!isStackImage(image)) return { params: {}, isComplete: true };
  return {
    params: {
      compose: texts.compose,
      ...(texts.env ? { 'compose-env': texts.env } : {}),
      ...(forward ? {} : { forward }),
    },
    isComplete,
    onSubmit: () => keepDraft('new', texts),
    /** After a failure, the texts are passed on to the editors of the guests that were kept. */
    onCreated(failed: readonly LaunchedGuest[]) {
      forgetDraft('new');
      for (const { vmid } of failed) keepDraft(vmid, texts);
    },
    fields,
    forwardField: canForward ? (
      <CheckField
        id="forward"
        label={t('stack.forward')}
        help={t('stack.forwardHelp')}
        value={forward}
        onChange={setForward}
      />
    ) : null,
  };
}
