import { lxcDocument, qemuDocument } from '@ryokan/api/methods/guests/guest-repair.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { AreaField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { configReads } from '../config/use-entries.ts';

const documents = { qemu: qemuDocument, lxc: lxcDocument } as const;

/** Editor for manually repairing a guest config that cannot be parsed. Lists the invalid lines. */
export default function RepairDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const t = useT();
  const { node, vmid } = guest;
  const { read, repair } = documents[guest.type];
  const answer = useCall(read, { node, vmid }, { staleTime: 0 });
  // The digest must belong to the text that the user began to edit, even if the config is refetched.
  const [draft, setDraft] = useState<{ text: string; digest: string }>();
  const before = answer.data?.text;
  return (
    <FormDialog
      title={t('repair.title', { name: guestDisplayName(guest) })}
      ready={draft !== undefined && draft.text !== before}
      wide
      onClose={onClose}
      request={draft && requestOf(repair, { node, vmid, ...draft })}
      refresh={[read, ...configReads]}
    >
      <Loaded answer={answer}>
        {({ text, digest, problems }) => (
          <>
            {problems.length > 0 ? (
              <Alert isInline variant="warning" title={t('repair.problems')}>
                <ul className="ry-id-list">
                  {problems.map((invalidLine) => (
                    <li key={invalidLine.line}>
                      {t('repair.line', {
                        line: invalidLine.line,
                        problem: localized(textIn(invalidLine, 'problem') ?? ''),
                      })}
                    </li>
                  ))}
                </ul>
              </Alert>
            ) : null}
            <AreaField
              id="document"
              label={t('repair.document')}
              help={t('repair.help')}
              mono
              rows={18}
              value={draft?.text ?? text}
              onChange={(typed) => setDraft({ text: typed, digest: draft?.digest ?? digest })}
            />
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}
