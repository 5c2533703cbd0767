/** The product's image for stacks. Call this before a node launches it, because test nodes cannot reach the apt mirror. */
import { ensureBuild } from '../../../packages/server/src/launch/builders/built-images.ts';
import { dockerContainerImage } from '../../../packages/server/src/launch/builders/docker.ts';

/** Returns the path of the container template. */
export const ensureDockerImage = async (): Promise<string> =>
  `${await ensureBuild(dockerContainerImage)}/${dockerContainerImage.files[0]}`;
