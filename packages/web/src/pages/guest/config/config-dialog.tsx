import { startObstacles } from '@ryokan/api/start-obstacles.ts';
import { type ReactNode, useState } from 'react';
import { kindOf } from '../../../api/guest-kinds.ts';
import { useGuestConfig, useResources } from '../../../api/hooks.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { applyChange, type ConfigChange, changeRequest, isHotplugError } from './apply-change.ts';
import type { DialogTarget } from './dialog-target.ts';

export interface ConfigDialogProps {
  readonly title: string;
  readonly target: DialogTarget;
  /** The change to submit, or undefined while the form is incomplete. */
  readonly change: ConfigChange | undefined;
  readonly asTask?: boolean;
  readonly submit?: string;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

/** Form dialog that submits a change to a guest's config. */
export function ConfigDialog(props: ConfigDialogProps) {
  const t = useT();
  // Keep the digest from when the form was opened, so that concurrent changes by other users are not
  // overwritten.
  const [target] = useState(props.target);
  const { title, change, onClose, children } = props;
  const config = useGuestConfig(target).data;
  const node = useResources().rows.find((row) => row.type === 'node' && row.node === target.node);
  const capacity = { cpus: node?.maxcpu, memoryMib: Math.floor((node?.maxmem ?? 0) / 1024 ** 2) };
  const obstacles = config && change ? startObstacles(target.type, config, change, capacity) : [];
  const optionRules = rulesOf(kindOf(target).setConfig);
  return (
    <FormDialog
      title={title}
      submit={props.submit}
      ready={change !== undefined}
      // A field may hold a member of a property string that has the name of an option.
      rules={(names, value) =>
        names.some((name) => change?.[name]?.trim() === value) ? optionRules(names, value) : undefined
      }
      checks={obstacles.map((text) => ({ state: 'warning', text: localized(text) }))}
      endedBy={(error) => (isHotplugError(error) ? t('config.waitsWithProblem') : undefined)}
      onClose={onClose}
      request={change && changeRequest(target, change, props.asTask)}
      onSubmit={async () => {
        if (change) await applyChange(target, change, props.asTask ?? false);
      }}
    >
      {children}
    </FormDialog>
  );
}
