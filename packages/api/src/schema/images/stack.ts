/** What clients and the server agree on about stacks: guests that run a Compose project with Docker. */

/** The built-in image with Docker and Compose, for containers and VMs. */
export const stackImage = 'debian-13-docker';

/** Memory is in MiB, and the disk in GiB. */
export const stackSize = { cores: 2, memory: 2048, disk: 20 } as const;

/** The project's folder in the guest. */
export const stackFolder = '/srv/stack';

/** Has a folder for each change that is being prepared in the guest. */
export const stagingFolder = '/srv/.stack/staged';

/** The names under which Compose finds its file, in its order of preference. */
export const composeFileNames = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];

/** The lines of `.env` below this one come from `--env`. */
export const variablesHeading = '# Set with --env. These stay when the project is applied again.';

/** With the two texts, an archive of this many base64 characters fits into a request. */
export const maxComposeFilesLength = 200_000;

/** Returns the command that runs a shell script in the project's folder. `args` become `$1` and so on. */
export const stackScript = (script: string, args: readonly string[] = []): string[] => [
  '/bin/sh',
  '-ec',
  `export HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
[ -d ${stackFolder} ] || mkdir -p ${stackFolder}; cd ${stackFolder}
${script}`,
  'stack',
  ...args,
];

export const composeCommand = (args: readonly string[]): string[] =>
  stackScript('exec docker compose "$@"', args);
