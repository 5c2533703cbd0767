/** English strings for the cluster's resource mappings. */
export const mappings = {
  'mappings.add': 'Add mapping',
  'mappings.another': 'Add another',
  'mappings.edit': 'Edit mapping: {{name}}',
  'mappings.entries': 'Mapped to',
  'mappings.mdev': 'Use with mediated devices',
  'mappings.mdevHelp': 'Each guest gets a virtual part of the device (vGPU) instead of the entire device.',
  'mappings.nameHelp':
    'Letters, digits, - and _, starting with a letter. Guests refer to the device by this name.',
  'mappings.none': 'No mappings',
  'mappings.noneBody':
    'A mapping is a cluster-wide name for equivalent devices or directories on several nodes. Guests that use mappings can be migrated, and access can be granted per mapping.',
  'mappings.path': 'Directory on {{node}}',
  'mappings.port': 'Match USB port',
  'mappings.portHelp':
    'If disabled, the first device of this type is used, whatever port it is connected to.',
  'mappings.removeBody': 'The devices themselves are not affected.',
} as const;
