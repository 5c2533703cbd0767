import type { ComponentProps } from 'react';
import { useState } from 'react';
import { useNextVmid, useResources } from '../api/hooks.ts';
import { useT } from '../i18n/index.ts';
import { NumberField } from './fields.tsx';

/** Required field for the ID of a new guest. */
export function VmidField(
  props: Pick<ComponentProps<typeof NumberField>, 'id' | 'value' | 'onChange' | 'problem'>,
) {
  const t = useT();
  return <NumberField {...props} label={t('wizard.vmid')} required min={100} max={999_999_999} />;
}

/** The ID of a copy of a guest. Until the user enters one, it is `preferred` or the next free ID. */
export function useNewVmid(preferred?: number) {
  const t = useT();
  const next = useNextVmid();
  const [typed, setTyped] = useState<string>();
  const newid = typed ?? String(preferred ?? next ?? '');
  const isTaken = useResources().rows.some(({ vmid }) => String(vmid) === newid);
  const problem = isTaken ? t('problem.vmidUsed', { vmid: newid }) : undefined;
  const vmidField = <VmidField id="newid" value={newid} onChange={setTyped} problem={problem} />;
  return { newid, isFree: Number(newid) >= 100 && !isTaken, vmidField };
}
