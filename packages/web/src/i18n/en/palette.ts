/** English strings for the command palette. */
export const palette = {
  'palette.action': 'Action',
  'palette.incomplete': 'Some settings or manual topics could not be loaded. Reload the page to search them.',
  'palette.loading': 'Searching settings and the manual…',
  'palette.manual': 'Manual',
  'palette.nothing': 'No results',
  'palette.placeholder': 'Search guests, pages, settings and the manual, or type a command',
  'palette.results': 'Results',
  'palette.tasks': 'Show tasks',
  'palette.themeDark': 'Switch to dark theme',
  'palette.themeLight': 'Switch to light theme',
  'palette.privateNetwork': 'Create private network',
  'palette.protect': 'Protect guests',
  'palette.rebootNode': 'Reboot node',
  'palette.shutdownNode': 'Shut down node',
  'palette.uploadIso': 'Upload ISO image',
} as const;
