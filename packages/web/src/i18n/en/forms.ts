/** Strings that all forms share. */
export const forms = {
  'form.checking': 'Checking…',
  'form.choose': 'Select…',
  'form.noChoices': 'None available',
  'form.notANumber': 'Enter a number.',
  'form.notOffered': '{{value}} (not available)',
  'guest.byId': 'Guest {{vmid}}',
  'haRequest.failed': '{{name}}: HA failed to carry out the request',
  'haRequest.hamigrate': '{{name}} is now on {{node}}',
  'haRequest.hastart': '{{name}} is running on {{node}}',
  'haRequest.hastop': '{{name}} has stopped',
  'haRequest.open': 'Open HA status',
  'haRequest.sent': 'HA has accepted the request. Another message follows when it is done.',
  'haRequest.unfinished': '{{name}}: HA has not carried out the request yet',
} as const;
