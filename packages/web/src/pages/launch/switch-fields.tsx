import { noSwitches } from '@ryokan/api/methods/lxc/lxc-switches.ts';
import { useShownState } from '../../forms/core/shown-state.ts';
import { AllSwitches } from '../../forms/wizard/container/switches.tsx';

/** The Docker, VPN and device switches of a launch. Switches that are off are omitted. */
export function useLaunchSwitches(node: string, isContainer: boolean) {
  const [value, setValue] = useShownState(isContainer, noSwitches);
  return {
    params: {
      ...(value.docker ? { docker: true } : {}),
      ...(value.vpn ? { vpn: true } : {}),
      ...(value.devices.length > 0 ? { device: [...value.devices] } : {}),
    },
    fields: isContainer ? <AllSwitches node={node} value={value} onChange={setValue} /> : null,
  };
}
