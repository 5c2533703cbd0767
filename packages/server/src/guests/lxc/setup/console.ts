/** Configures login prompts on the container's terminals, for Ryokan's console. */
import type { SetupFiles } from './setup-files.ts';
import type { Step } from './step.ts';

/** Maximum value of the `tty` option. */
const maxTerminals = 6;

export const consoleLogins: Step = ({ files, config, ostype }) => {
  // NixOS generates its own systemd units.
  if (ostype === 'nixos') return;
  const count = Math.min(config.tty ?? 2, maxTerminals);
  if (unitFolder(files) !== undefined) systemdLogins(files, unitFolder(files) ?? '', count);
  if (files.has('/etc/inittab'))
    files.edit('/etc/inittab', (text) => inittabText(text, count, config.console ?? true));
};

const unitFolder = (files: SetupFiles): string | undefined =>
  ['/usr/lib/systemd/system', '/lib/systemd/system'].find((path) =>
    files.has(`${path}/container-getty@.service`),
  );

const unitOverride = `# Terminals of a container: LXC gives it /dev/tty1 and so on.
[Unit]
ConditionPathExists=
ConditionPathExists=/dev/tty%I

[Service]
ExecStart=
ExecStart=-/sbin/agetty --noclear --keep-baud tty%I 115200,38400,9600 $TERM
TTYPath=/dev/tty%I
UtmpIdentifier=tty%I
`;

/**
 * Enables logins on the ttys under systemd, which already starts one on /dev/console
 * (systemd-getty-generator(8)). The container-getty@ unit targets a different kind of terminal, so an
 * override points it at LXC's ttys.
 */
function systemdLogins(files: SetupFiles, folder: string, count: number): void {
  files.write('/etc/systemd/system/container-getty@.service.d/terminals.conf', unitOverride);
  for (let number = 1; number <= maxTerminals; number++) {
    const wants = `/etc/systemd/system/getty.target.wants/container-getty@${number}.service`;
    if (number <= count) files.tree.link(wants, `${folder}/container-getty@.service`);
    else files.tree.remove(wants);
  }
}

const disabledPrefix = '#no-terminal# ';

/**
 * Updates the inittab(5) of sysvinit or busybox. Logins on terminals that do not exist are commented out,
 * because they would fail and respawn forever.
 */
export function inittabText(text: string, count: number, console: boolean): string {
  const lines = text.split(/(?<=\n)/).map((line) => {
    const bare = line.startsWith(disabledPrefix) ? line.slice(disabledPrefix.length) : line;
    const number = /^[^#].*respawn:.*getty\b.*\btty(\d+)\b/.exec(bare)?.[1];
    if (number === undefined) return line;
    return Number(number) <= count ? bare : disabledPrefix + bare;
  });
  const busybox = lines.some((line) => /^::sysinit:/.test(line));
  if (console && busybox && !lines.some((line) => /^console::respawn:/.test(line))) {
    lines.push('console::respawn:/sbin/getty 38400 console\n');
  }
  return lines.join('');
}
