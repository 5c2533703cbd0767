/** Parses and formats the lines of `ha/crm_commands`, the queue of user requests to the HA manager. */

export type CrmCommand =
  | { readonly kind: 'migrate' | 'relocate'; readonly sid: string; readonly node: string }
  | { readonly kind: 'stop'; readonly sid: string; readonly timeout: number }
  /** The user has moved the guest and confirmed that its former node is powered off. */
  | { readonly kind: 'recovered'; readonly sid: string }
  | { readonly kind: 'maintenance'; readonly node: string; readonly on: boolean }
  | { readonly kind: 'disarm'; readonly mode: 'freeze' | 'ignore' }
  | { readonly kind: 'arm' }
  | { readonly kind: 'recover-now' };

/** Returns undefined if the line is not a valid command. */
export function parseCrmCommand(line: string): CrmCommand | undefined {
  const [word, first = '', second = ''] = line.trim().split(/\s+/);
  switch (word) {
    case 'migrate':
    case 'relocate':
      return first && second ? { kind: word, sid: first, node: second } : undefined;
    case 'stop':
      return /^\d+$/.test(second) ? { kind: 'stop', sid: first, timeout: Number(second) } : undefined;
    case 'recovered':
      return first ? { kind: word, sid: first } : undefined;
    case 'enable-node-maintenance':
    case 'disable-node-maintenance':
      return first ? { kind: 'maintenance', node: first, on: word.startsWith('enable') } : undefined;
    case 'disarm-ha':
      return first === 'freeze' || first === 'ignore' ? { kind: 'disarm', mode: first } : undefined;
    case 'arm-ha':
      return { kind: 'arm' };
    case 'recover-now':
      return { kind: word };
    default:
      return undefined;
  }
}

export function formatCrmCommand(command: CrmCommand): string {
  switch (command.kind) {
    case 'migrate':
    case 'relocate':
      return `${command.kind} ${command.sid} ${command.node}`;
    case 'stop':
      return `stop ${command.sid} ${command.timeout}`;
    case 'recovered':
      return `recovered ${command.sid}`;
    case 'maintenance':
      return `${command.on ? 'enable' : 'disable'}-node-maintenance ${command.node}`;
    case 'disarm':
      return `disarm-ha ${command.mode}`;
    case 'arm':
      return 'arm-ha';
    case 'recover-now':
      return command.kind;
  }
}
