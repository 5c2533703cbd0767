/** English strings for launching guests from an image. */
export const launch = {
  'launch.submit': 'Launch',
  'launch.displayName': 'Display name (optional)',
  'launch.count': 'Number of guests',
  'launch.image': 'Image',
  'launch.vms': 'Virtual machines',
  'launch.templates': 'Templates',
  'launch.sizeOfTemplate': 'Same as the template',
  'launch.sizeWithDisk': '{{cores}} vCPU, {{memory}} GiB memory, {{disk}} GiB disk',
  'launch.sizeWithoutDisk': '{{cores}} vCPU, {{memory}} GiB memory',
  'launch.download': 'The first launch downloads the image.',
  'launch.downloadUnsigned':
    'The first launch downloads the image and verifies its checksum, but no signature.',
  'launch.refresh': 'Check for a newer image',
  'launch.refreshHelp': 'Downloaded on {{date}}. Existing guests are not changed.',
  'launch.password': 'Console password (optional)',
  'launch.noSsh': 'This image has no SSH server, so it needs a console password.',
  'launch.noKey': 'SSH needs a key. Paste your public key, or create one that is saved in your account.',
  'launch.generateKey': 'Create and download a key',
  'launch.noPool': 'You may not create guests. Ask an administrator for VM.Allocate on a pool.',
  'launch.noStorage':
    'No storage is available to you. Ask an administrator for Datastore.AllocateSpace on an active storage.',
  'launch.noBridge': 'No bridge is available to you. Ask an administrator for SDN.Use on a bridge.',
  'launch.newNat': 'New NAT bridge',
  'launch.createsNat':
    'A NAT bridge with DHCP will be created. The node keeps its own network configuration.',
  'launch.forward': 'Forward a port of the node to SSH',
  'launch.forwardHelp':
    'Makes SSH in a guest on the NAT bridge reachable for everyone who can reach the node.',
  'launch.uploads': 'Uploaded images',
  'launch.saveTitle': 'Save {{name}} as an image',
  'launch.save': 'Save',
  'launch.saveHelp':
    'The guest is copied into a template and is not changed. The copy loses its machine ID, SSH host keys and cloud-init state, but keeps all accounts and data.',
  'launch.saveFreezes': 'If its storage has no snapshots, the container is paused until it has been copied.',
  'launch.sameStorage': 'Same as the guest',
  'launch.logIn': 'Log in to the new guests',
  'launch.protectKey': 'First, in the folder of the downloaded key (not on Windows)',
  'launch.waiting': 'Waiting for SSH…',
  'launch.console': 'Open console',
  'launch.noGuests': 'No guests of this launch are visible to you on this node.',
} as const;
