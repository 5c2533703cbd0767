/** The text of `ryokan help`, which must fit one screen. `help all` and `help develop` have the rest. */

type Row = readonly [usage: string, description: string];

const guestRows: readonly Row[] = [
  ['list [NAME]', 'Lists the guests, or shows how to connect to one'],
  ['launch IMAGE NAME', "Creates and starts a guest; see 'image list'"],
  ['start|stop|restart NAME', 'stop shuts down cleanly'],
  ['ssh|exec|cp NAME ...', 'Logs in, runs a command, or copies files'],
  ['console|logs NAME', 'Opens the text console, or shows the log of an app'],
  ['snapshot|backup NAME', 'Takes a snapshot, or a backup'],
  ['updates|update NAME', 'Shows pending updates, or installs them'],
  ['remove|restore NAME', 'Deletes a guest, or restores it from its backup'],
];

const nodeRows: readonly Row[] = [
  ['up|down|status', "Starts, stops or shows it; 'up --demo' adds a VM"],
  ['login-link', 'Prints a link that logs you in to the Web UI'],
  ['doctor', 'Lists the problems of all nodes'],
];

const topics = [
  'class',
  'cluster',
  'image',
  'import',
  'lab',
  'log',
  'port-forward',
  'power-job',
  'registry',
  'sdn',
  'selftest',
  'site',
  'snapshot-job',
  'standby',
  'top',
  'update-job',
];
const topicsPerLine = 8;
const proxmoxCommands = ['qm', 'pct', 'vzdump', 'pvesm', 'pveum', 'pvecm', 'pvesh'];

export const overviewCommands: readonly string[] = [
  ...[...guestRows, ...nodeRows].flatMap(([usage]) => usage.split(' ')[0]?.split('|') ?? []),
  ...topics,
  ...proxmoxCommands,
];

export function overviewText({ isCheckout }: { isCheckout: boolean }): string {
  const lines = (rows: readonly Row[]) =>
    rows.map(([usage, description]) => `  ${usage.padEnd(26)}${description}`);
  return [
    `USAGE: sudo ${isCheckout ? './ryokan' : 'ryokan'} COMMAND [--data DIR]`,
    '',
    'Guests (NAME is the name or VMID of a VM or container, on any node):',
    ...lines(guestRows),
    '',
    'This node:',
    ...lines(nodeRows),
    '',
    `More: ${topics.slice(0, topicsPerLine).join(', ')},`,
    `      ${topics.slice(topicsPerLine).join(', ')}`,
    `As in Proxmox VE: ${proxmoxCommands.join(', ')} and others`,
    '',
    "'help COMMAND' shows the options of a command, and 'help all' lists them all.",
    ...(isCheckout ? ["'help develop' lists test, check, build and the other development commands."] : []),
  ].join('\n');
}
