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

/** The labels of the project's containers. */
export const projectLabels = [
  `com.docker.compose.project.working_dir=${stackFolder}`,
  'com.docker.compose.oneoff=False',
];

/** The options that limit `docker ps` to the project's containers. */
export const projectFilters = projectLabels.map((label) => `--filter label=${label}`).join(' ');

/** Runs `docker compose logs`, without its warnings about the file and the terminal code with which it begins each line. */
export const logsScript = String.raw`exec bash -o pipefail -c '{ docker compose logs --no-color "$@" 2>&1 >&3 |
  sed /level=warning/d >&2; } 3>&1 | stdbuf -oL sed "s/^\x1b\[2K//"' stack "$@"`;
