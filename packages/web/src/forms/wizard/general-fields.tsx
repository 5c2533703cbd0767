import type { ReactNode } from 'react';
import { useNodeNames, useOfflineNodeNames } from '../../api/hooks.ts';
import { useT } from '../../i18n/index.ts';
import { CheckField, SelectField, TextField } from '../fields.tsx';
import { usePools } from '../pool-field.tsx';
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
  const pools = usePools();
  return (
    <>
      {nodes.length > 1 ? (
        <SelectField
          id="node"
          label={t('column.node')}
          value={draft.node}
          onChange={(node) => change({ node })}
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
        id="display-name"
        label={t('options.displayName')}
        help={t('options.displayNameHelp')}
        value={draft.displayName}
        onChange={(displayName) => change({ displayName })}
        problem={problemText(problems, 'display-name')}
      />
      <TextField
        id="tags"
        label={t('guest.tags')}
        help={t('wizard.tagsHelp')}
        value={draft.tags}
        onChange={(tags) => change({ tags })}
        problem={problemText(problems, 'tags')}
      />
      {pools.length > 0 ? (
        <SelectField
          id="pool"
          label={t('wizard.pool')}
          value={draft.pool}
          onChange={(pool) => change({ pool })}
          problem={problemText(problems, 'pool')}
          choices={[
            { value: '', label: t('wizard.noPool') },
            ...pools.map(({ poolid, comment }) => ({
              value: poolid,
              label: comment ? `${poolid} (${comment})` : poolid,
            })),
          ]}
        />
      ) : null}
      <CheckField
        id="onboot"
        label={t('wizard.onboot')}
        value={draft.onboot}
        onChange={(onboot) => change({ onboot })}
      />
    </>
  );
}
