const portRange = String.raw`\d{1,5}(?:-\d{1,5})?`;
const variable = String.raw`\w[\w.-]*=[^\x00-\x08\x0b\x0c\x0e-\x1F\x7F]*`;

/** `breakingChanges` cannot compare patterns. These parameters accept all the values that they accepted before. */
const widened = [
  ...[
    'DELETE /nodes/{node}/port-forwards: port',
    'POST /nodes/{node}/port-forwards: port',
    'POST /nodes/{node}/port-forwards: guest-port',
  ].flatMap((parameter) => [`${parameter} is string now`, `${parameter} has the pattern ${portRange} now`]),
  ...['POST /nodes/{node}/lxc', 'PUT /nodes/{node}/lxc/{vmid}/config'].map(
    (operation) => `${operation}: env has the pattern ${variable}(?:\\0${variable})* now`,
  ),
  `POST /nodes/{node}/launch: env[] has the pattern ${variable} now`,
  String.raw`POST /nodes/{node}/launch: user has the pattern [\w.-]+(?::[\w.-]+)? now`,
  'PUT /cluster/images/{id}: user has the pattern [a-z_][a-z0-9_-]{0,31} now',
];

/**
 * Deliberate changes to the interface of the previous release. The key is the line from `breakingChanges`, and the value
 * is the reason. Add an entry only if no client can have relied on the old behavior, if that behavior was
 * dangerous, or if it differed from Proxmox VE. Empty the list when the snapshot is replaced.
 */
export const corrections: Readonly<Record<string, string>> = {
  ...Object.fromEntries(widened.map((change) => [change, 'Every former value is still valid.'])),
  'GET /nodes/{node}/resources is gone':
    'Nodes called it only for peers of a release that is no longer supported.',
  ...Object.fromEntries(
    ['POST /access/domains', 'PUT /access/domains/{realm}', 'POST /access/domains/{realm}/preview'].flatMap(
      (operation) =>
        [
          'mode has the default "ldap+starttls" now, not "ldap"',
          'verify has the default true now, not false',
        ].map((change) => [
          `${operation}: ${change}`,
          'Passwords could be intercepted. Existing realms keep working.',
        ]),
    ),
  ),
  ...Object.fromEntries(
    ['POST /nodes/{node}/lxc', 'PUT /nodes/{node}/lxc/{vmid}/config'].map((operation) => [
      `${operation}: mp[n].backup has the default true now, not undefined`,
      'A backup that silently omits a volume loses its data.',
    ]),
  ),
  ...Object.fromEntries(
    ['backup', 'jobs/snapshot']
      .flatMap((jobs) => [`POST /cluster/${jobs}`, `PUT /cluster/${jobs}/{id}`])
      .map((operation) => [
        `${operation}: repeat-missed has the default true now, not false`,
        'A job never ran on a node that was off at its time.',
      ]),
  ),
  ...Object.fromEntries(
    ['POST /storage', 'PUT /storage/{storage}'].map((operation) => [
      `${operation}: krbd has the default undefined now, not false`,
      "With librbd, each VM held a key that opens the other guests' disks.",
    ]),
  ),
  ...Object.fromEntries(
    ['POST /storage', 'PUT /storage/{storage}'].map((operation) => [
      `${operation}: is_mountpoint has the default undefined now, not "no"`,
      'The stated default was wrong. A new storage at a mount point already had the option.',
    ]),
  ),
  'POST /nodes/{node}/vzdump/restore-differential: snapshot has the default true now, not undefined':
    'Where no snapshot was possible, the restore overwrote the only copy of the present state.',
};
