/** English strings for reclaimable space and the space estimate of a backup job. */
export const reclaim = {
  'reclaim.adopt': 'Adopt backups',
  'reclaim.adoptBody':
    'The retention of {{guest}} will also remove the backups of earlier guests with its VMID on {{storage}}. To keep one of them, protect it.',
  'reclaim.adoptPreview': 'The next prune removes {{removed}} of {{all}}.',
  'reclaim.checkAgain': 'Check again',
  'reclaim.date': 'Date',
  'reclaim.estimate':
    'Backups kept per guest: {{retained}}. They need about {{size}} if the disks are full, before compression.',
  'reclaim.estimateChanges': 'This assumes that {{share}} of the data changes between them.',
  'reclaim.incomplete': 'Not everything could be checked',
  'reclaim.kindBackup': 'Backup',
  'reclaim.kindSetAside': 'Set-aside disk',
  'reclaim.kindSnapshot': 'Snapshot',
  'reclaim.kindUnused': 'Unused disk',
  'reclaim.last': 'Last backup',
  'reclaim.lastBody':
    'This is the last backup of a deleted or replaced guest on this storage. It may be the only copy of its data.',
  'reclaim.freeUnknown': 'The free space on {{node}} is unknown. Check that the storage is online.',
  'reclaim.mayNotFit': 'The backups may not fit: the storage has {{free}} free on {{node}}.',
  'reclaim.none': 'Nothing to reclaim',
  'reclaim.noneBody':
    'Unused and set-aside disks, snapshots older than 30 days, and backups that no retention covers appear here.',
  'reclaim.noneChecked': 'Nothing found in what could be checked',
  'reclaim.removeTitle': 'Remove this item?',
  'reclaim.total':
    'These disks and backups take up to {{size}}. Deduplicated backups free less, because they share data.',
  'reclaim.useProposal': 'Keep 7 daily, 4 weekly and 6 monthly backups',
  'reclaim.active': 'May be in use',
  'reclaim.lastWrite': 'Last write',
  'reclaim.unknown': 'Unknown origin',
  'reclaim.unknownBody':
    'This cluster has no record of these disks and backups. Another host that uses the same storage may need them.',
  'reclaim.unknownConfirm': 'I have checked that no other host needs it',
} as const;
