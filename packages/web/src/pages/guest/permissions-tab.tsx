import ObjectPermissions from '../permissions/object-permissions.tsx';
import type { GuestTabProps } from './tab-props.ts';

export default function GuestPermissions({ guest }: GuestTabProps) {
  return <ObjectPermissions path={`/vms/${guest.vmid}`} />;
}
