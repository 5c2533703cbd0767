import type { ReactNode } from 'react';
import { useNodeNames, useOfflineNodeNames } from '../../api/hooks.ts';
import { useT } from '../../i18n/index.ts';
import { bindingsOf } from '../core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../fields.tsx';
import { usePoolChoices } from '../pool-field.tsx';
import { VmidField } from '../vmid-field.tsx';
import { type GuestDraft, type Problems, problemText } from './wizard-state.ts';

/** The subset of the wizard state that shared steps use. */
export interface GuestWizard {
  readonly draft: GuestDraft;
  readonly change: (part: Partial<GuestDraft>) => void;
  readonly problems: Problems;
}

/**
 * Fields common to both guest types: node, VMID, display name, tags, pool and start on boot. `children` holds
 * the name field and any related fields.
 */
export function GeneralFields({ wizard, children }: { wizard: GuestWizard; children: ReactNode }) {
  const t = useT();
  const { draft, change, problems } = wizard;
  const nodes = useNodeNames();
  const offline = useOfflineNodeNames();
  const pools = usePoolChoices(draft.vmid.trim());
  const bind = bindingsOf(draft, change);
  return (
    <>
      {nodes.length > 1 ? (
        <SelectField
          {...bind('node')}
          label={t('column.node')}
          choices={nodes.map((node) =>
            offline.includes(node)
              ? { value: node, label: t('check.nodeOffline', { node }), disabled: true }
              : { value: node, label: node },
          )}
        />
      ) : null}
      <VmidField
        id="vmid"
        value={draft.vmid}
        onChange={(vmid) => change({ vmid, vmidChosen: true })}
        problem={problemText(problems, 'vmid')}
      />
      {children}
      <TextField
        {...bind('displayName', 'display-name')}
        label={t('options.displayName')}
        help={t('options.displayNameHelp')}
        problem={problemText(problems, 'display-name')}
      />
      <TextField
        {...bind('tags')}
        label={t('guest.tags')}
        help={t('wizard.tagsHelp')}
        problem={problemText(problems, 'tags')}
      />
      {pools.some(({ value }) => value) ? (
        <SelectField
          {...bind('pool')}
          label={t('word.pool')}
          problem={problemText(problems, 'pool')}
          choices={pools}
        />
      ) : null}
      <CheckField {...bind('onboot')} label={t('wizard.onboot')} />
    </>
  );
}
