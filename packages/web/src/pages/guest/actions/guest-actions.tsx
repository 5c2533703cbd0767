import { Button, MenuToggleAction, Tooltip } from '@patternfly/react-core';
import CloneIcon from '@patternfly/react-icons/dist/esm/icons/clone-icon';
import PlayIcon from '@patternfly/react-icons/dist/esm/icons/play-icon';
import PowerOffIcon from '@patternfly/react-icons/dist/esm/icons/power-off-icon';
import type { GuestState } from '@ryokan/api/guest-actions.ts';
import type { ReactNode } from 'react';
import { useNavigate } from 'react-router';
import { useNodeNames } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import type { Guest } from '../../../api/rows.ts';
import { DropdownMenu } from '../../../components/dropdown-menu.tsx';
import { MenuEntries, type MenuEntry, RowMenu } from '../../../components/tables/row-menu.tsx';
import { useT } from '../../../i18n/index.ts';
import { useLaunchPath } from '../../launch/launch-path.ts';
import { openSpice } from '../console/spice.ts';
import { manageEntries, powerEntries } from './guest-menu.ts';

/** Action buttons of a guest. An action that its state rules out is disabled and shows the reason. */
export function GuestActions(props: { guest: Guest; state: GuestState; spice: boolean }) {
  const { guest, state, spice } = props;
  const t = useT();
  const can = useCan();
  const nodes = useNodeNames().length;
  const options = { can, t, state, nodes };
  const manage = manageEntries(guest, options);
  const power = powerEntries(guest, options);
  const find = (key: string) => power.find((entry) => entry.key === key);
  const clone = manage.find((entry) => entry.key === 'clone');
  const resume = find('resume');
  const canResume = resume && resume.reason === undefined && state.status !== 'stopped';
  const viewer: MenuEntry = {
    key: 'spice',
    label: t('spice.open'),
    reason: manage.find((entry) => entry.key === 'console')?.reason,
    onClick: () => void openSpice(guest),
  };
  return (
    <>
      {state.template ? (
        <>
          <LaunchButton guest={guest} />
          <ActionButton entry={clone} icon={<CloneIcon />} />
        </>
      ) : (
        <>
          <ActionButton entry={canResume ? resume : find('start')} icon={<PlayIcon />} />
          <PowerButton
            main={find('shutdown')}
            entries={power.filter((entry) => !['start', 'shutdown'].includes(entry.key))}
          />
        </>
      )}
      <RowMenu
        label={t('guest.moreMenu')}
        entries={
          spice && manage[0]?.key === 'console' ? [...manage.slice(0, 1), viewer, ...manage.slice(1)] : manage
        }
      />
    </>
  );
}

function LaunchButton({ guest }: { guest: Guest }) {
  const t = useT();
  const navigate = useNavigate();
  const path = useLaunchPath(guest.node, guest.status !== 'unknown')(guest.vmid);
  return path ? (
    <Button icon={<PlayIcon />} onClick={() => navigate(path)}>
      {t('launch.submit')}
    </Button>
  ) : null;
}

/** Split button for Shut down, with the other power actions in its dropdown. */
function PowerButton({ main, entries }: { main: MenuEntry | undefined; entries: readonly MenuEntry[] }) {
  const t = useT();
  if (!main) return null;
  return (
    <DropdownMenu
      popperProps={{ position: 'end' }}
      toggle={{
        'aria-label': t('guest.powerMenu'),
        splitButtonItems: [
          <MenuToggleAction key="main" onClick={main.onClick} isDisabled={main.reason !== undefined}>
            <PowerOffIcon /> {main.label}
          </MenuToggleAction>,
        ],
      }}
    >
      {(close) => <MenuEntries entries={entries} onChosen={close} />}
    </DropdownMenu>
  );
}

function ActionButton({ entry, icon }: { entry: MenuEntry | undefined; icon: ReactNode }) {
  if (!entry) return null;
  const button = (
    <Button
      variant="secondary"
      icon={icon}
      isAriaDisabled={entry.reason !== undefined}
      onClick={entry.onClick}
    >
      {entry.label}
    </Button>
  );
  return entry.reason ? <Tooltip content={entry.reason}>{button}</Tooltip> : button;
}
