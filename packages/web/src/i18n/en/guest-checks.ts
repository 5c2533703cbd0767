/** Findings and remedies that the dialogs of a guest show before they are submitted. */
export const guestChecks = {
  'check.cloneHere': 'Clone on {{node}}',
  'check.cloneNotShared':
    'Storage {{storage}} is not shared. A clone on another node needs a shared storage.',
  'check.discEjected': '{{name}} exists only on {{node}} and is ejected from {{key}} first.',
  'check.discStays': '{{name}} exists only on {{node}}. The medium must be ejected first.',
  'check.ejectAndMigrate': 'Eject and migrate',
  'check.lowMemory': '{{node}} has {{free}} of free memory, and the guest can use up to {{size}}.',
  'check.lowSpace': 'Only {{free}} available for up to {{size}} of data.',
  'check.nodeOffline': '{{node}}: offline',
  'check.openHardware': 'Open hardware',
  'check.openResources': 'Open resources',
  'check.openSnapshots': 'Open snapshots',
  'check.openStorages': 'Open storage settings',
  'check.storageNotOnNode': 'Storage {{storage}} is not available on {{node}}.',
  'check.useStorage': 'Use {{storage}}',
} as const;
