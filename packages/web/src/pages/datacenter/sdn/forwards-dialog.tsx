import { type Guest, guestDisplayName } from '../../../api/rows.ts';
import { Dialog } from '../../../components/dialog.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useGuestAddresses } from '../../guest/guest-addresses.ts';
import GuestForwards from '../../node/network/port-forwards.tsx';
import { refreshSdn } from './refresh.ts';

/** Changes the forwarded ports of a guest in the diagram. */
export default function ForwardsDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const answer = useGuestAddresses(guest);
  const close = () => {
    void refreshSdn();
    onClose();
  };
  return (
    <Dialog title={guestDisplayName(guest)} size="medium" onClose={close}>
      <Loaded answer={answer}>{(known) => <GuestForwards guest={guest} known={known} />}</Loaded>
    </Dialog>
  );
}
