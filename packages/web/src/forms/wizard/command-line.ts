/**
 * Formats the create call as the equivalent `qm` or `pct` command, such as `qm create 100 --name web-1 …`.
 */
export function commandLine(program: 'qm' | 'pct', params: Readonly<Record<string, string>>): string {
  const { node: _, vmid = '', ostemplate, ...rest } = params;
  const options = Object.entries(rest).map(([key, value]) => `--${key} ${quote(value)}`);
  const template = ostemplate === undefined ? [] : [quote(ostemplate)];
  return [`${program} create ${vmid}`, ...template, ...options].join(' ');
}

function quote(value: string): string {
  return /^[A-Za-z0-9_./:=,@%+-]+$/.test(value) ? value : `'${value.replaceAll("'", "'\\''")}'`;
}
