/** English strings for restoring the missing disks of a node's guests. */
export const missingDisks = {
  'missingDisks.about':
    'Restores each missing disk from the newest usable backup of its guest. Configurations and intact disks are kept. If the restore is interrupted, run it again to continue.',
  'missingDisks.from': '{{disks}} from the backup of {{time}} on {{storage}}',
  'missingDisks.none': 'No guest of this node has a missing disk',
  'missingDisks.originalStorage': 'Original storages',
  'missingDisks.restore': 'Restore',
  'missingDisks.restored': 'Restored',
  'missingDisks.start': 'Start the guests that start at boot',
  'missingDisks.storage': 'Target storage',
} as const;
