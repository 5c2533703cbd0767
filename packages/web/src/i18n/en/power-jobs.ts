/** English strings for the jobs that start and shut down guests. */
export const powerJobs = {
  'powerJob.action': 'Action',
  'powerJob.add': 'Add power job',
  'powerJob.class': 'Class',
  'powerJob.editTitle': 'Edit power job',
  'powerJob.force': 'Stop guests that do not shut down in time',
  'powerJob.forceHelp':
    'Their unsaved data is lost. Without this option, they keep running, and guests under HA are not shut down.',
  'powerJob.help':
    'The job runs with your permissions and follows the start order. A run that is missed by more than 5 minutes is not made up.',
  'powerJob.noClass': 'None',
  'powerJob.none': 'No power jobs',
  'powerJob.noneBody': 'A power job starts or shuts down guests or a class on a schedule.',
  'powerJob.ofClass': 'Class {{name}}',
  'powerJob.removeBody': 'Its guests stay running or stopped as they are.',
  'powerJob.removeTitle': 'Remove power job {{name}}?',
  'powerJob.timeout': 'Timeout per guest (seconds)',
} as const;
