/** The `override` parameter, with which root@pam continues after one of Ceph's safety checks has refused. */
import { useState } from 'react';
import { type ApiRequest, withParams } from '../../api/request.ts';
import { useIsRoot } from '../../components/root-button.tsx';
import { useT } from '../../i18n/index.ts';
import { CheckField } from '../fields.tsx';
import { useShownState } from './shown-state.ts';

/**
 * Offers the override once the server has refused a request, or if `isUnsafe` predicts that it will. `risk`
 * describes the consequence. Without it, the override is never offered.
 */
export function useOverride(risk: string | undefined, isUnsafe = false) {
  const t = useT();
  const isRoot = useIsRoot();
  const [wasRefused, setRefused] = useState(false);
  const isOffered = risk !== undefined && (isUnsafe || wasRefused);
  const [isOn, setOn] = useShownState(isOffered, false);
  return {
    /** Whether the request is known to fail as it is. */
    isMissing: isOffered && isUnsafe && !isOn,
    field: isOffered ? (
      <CheckField
        id="safety-override"
        label={t('form.override')}
        help={isRoot ? risk : t('form.overrideNeedsRoot')}
        disabled={!isRoot}
        value={isOn}
        onChange={setOn}
      />
    ) : null,
    apply: (request: ApiRequest): ApiRequest => (isOn ? withParams(request, { override: true }) : request),
    noteFailure(error: unknown): void {
      // Each refusal that can be overridden names the parameter.
      if (/\boverrid/.test(String(error))) setRefused(true);
    },
  };
}
