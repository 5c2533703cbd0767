/** Checks the capitals and periods of error messages (docs/contributing.md). */

const names = /^(?:Ceph|Compose|Docker|Idempotency-Key|Intel|Linux|Node\.js|Ryokan|Secure Boot)\b/;

/**
 * Texts of Proxmox VE and the operating system, which clients may match. A message may continue after one of
 * them. `{}` stands for a value.
 */
const fixedTexts = [
  'Address already in use',
  'Both {}s need to be on the same node',
  'Cannot do full clones on a running container',
  'Cannot move disk to another',
  "Can't move disk",
  "Configuration file '{}' does not exist",
  "Custom cputype '{}' not found",
  'detected modified configuration - file changed by other user? Try again.',
  "Disk '{}' for {} '{}' does not exist",
  'Linked clone feature is not supported',
  "Method '{}' not implemented",
  "Metric server '{}' already exists",
  'No QEMU guest agent configured',
  'No such storage.',
  'No such timezone',
  'No ticket',
  'No wake on LAN MAC address defined',
  'Not allowed to generate ticket',
  'Only root may use this option.',
  'Permission check failed',
  'Permission denied - ',
  "Security group '{}'",
  'Target disk key',
  'target is local node.',
  'The number of protected backups per guest is limited',
  'There is a max backup limit',
  'Token already exists.',
  'unable to remove guest {} - used in HA resources and purge parameter not set.',
  "URI '{}' not available with API token, need proper ticket.",
];

export function styleProblems(
  errors: readonly { id: string; path: string; text: string }[],
  japanese: Readonly<Record<string, string>>,
): string[] {
  return errors.flatMap(({ id, path, text: numbered }) => {
    const text = numbered.replace(/\{\d+\}/g, '{}');
    const problems: string[] = [];
    if (
      /^[A-Z][a-z]*\b.* /.test(text) &&
      !names.test(text) &&
      !fixedTexts.some((fixed) => text.startsWith(fixed))
    )
      problems.push(`${path}: begin this error in lowercase: ${numbered}`);
    if (/ .*[^.]\.$/.test(text) && !fixedTexts.includes(text))
      problems.push(`${path}: omit the final period of this error: ${numbered}`);
    if (/(?:ます|ません|ました|でした|です|ください)$/.test(japanese[id] ?? ''))
      problems.push(`${path}: end the Japanese text of '${id}' with 。`);
    return problems;
  });
}
