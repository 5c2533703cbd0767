/** The names of what Ryokan keeps in a stack. */
import { stackFolder } from '@ryokan/api/schema/images/stack.ts';

/** Holds what Ryokan remembers about the project. It is part of each snapshot and backup. */
export const stateFolder = '/srv/.stack';

/** The systemd unit that starts the services at boot, and stops them at shutdown. */
export const stackUnit = 'stack.service';

/** The labels of the project's containers. */
export const projectLabels = [
  `com.docker.compose.project.working_dir=${stackFolder}`,
  'com.docker.compose.oneoff=False',
];

/** Prints the IDs of the project's containers. */
export const listContainerIds = `docker ps -aq ${projectLabels.map((label) => `--filter label=${label}`).join(' ')}`;
