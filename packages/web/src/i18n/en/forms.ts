/** Strings that all forms share. */
export const forms = {
  'form.checking': 'Checking…',
  'form.choose': 'Select…',
  'form.noChoices': 'None available',
  'form.notANumber': 'Enter a number.',
  'form.notOffered': '{{value}} (not available)',
} as const;
