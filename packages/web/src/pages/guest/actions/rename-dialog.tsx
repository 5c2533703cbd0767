import { useGuestConfig } from '../../../api/hooks.ts';
import { type Guest, guestDisplayName } from '../../../api/rows.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { ConfigDialog } from '../config/config-dialog.tsx';
import { useMayEdit } from '../config/config-privileges.ts';
import { changeOf } from '../config/device-change.ts';

/** Changes the name of a VM or the host name of a container, and the display name. */
export default function RenameDialog({ guest, onClose }: { guest: Guest; onClose: () => void }) {
  const t = useT();
  const may = useMayEdit(guest);
  const { type, node, vmid } = guest;
  const key = type === 'lxc' ? 'hostname' : 'name';
  const config = useGuestConfig(guest).data;
  const saved = { name: String(config?.[key] ?? ''), display: String(config?.['display-name'] ?? '') };
  const [edited, , set] = useFields<{ name?: string; display?: string }>({});
  const { name = saved.name, display = saved.display } = edited;
  return (
    <ConfigDialog
      title={t('guest.renameTitle', { name: guestDisplayName(guest) })}
      target={{ type, node, vmid, digest: undefined, running: guest.status === 'running' }}
      change={changeOf(
        { [key]: saved.name, 'display-name': saved.display },
        { [key]: name, 'display-name': display },
      )}
      onClose={onClose}
    >
      <TextField
        id={key}
        label={t(type === 'lxc' ? 'container.hostname' : 'column.name')}
        disabled={!may.key(key)}
        trim
        value={name}
        onChange={(value) => set({ name: value })}
      />
      <TextField
        id="display-name"
        label={t('options.displayName')}
        help={t('options.displayNameHelp')}
        value={display}
        onChange={(value) => set({ display: value })}
      />
    </ConfigDialog>
  );
}
