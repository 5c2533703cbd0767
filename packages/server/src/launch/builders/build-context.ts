/** What an image builder needs from its caller, which is a task, `./ryokan package` or a test. */
import type { AnyText } from '@ryokan/api/text.ts';

export interface BuildContext {
  /** Called at the start of each step. `fraction` is between 0 and 1. */
  readonly step?: (fraction: number, text: AnyText) => void;
  /** Called as a step advances. */
  readonly progress?: (fraction: number, text: AnyText) => void;
  /** Receives each line that the package tools print. */
  readonly log?: (line: string) => void;
  /** Called before the scratch folder is created, so that the caller can remove it if this process is killed. */
  readonly onStaged?: (path: string) => void;
  readonly signal?: AbortSignal;
  /** URL of the HTTP proxy for downloads. A proxy in apt's own configuration takes precedence. */
  readonly proxy?: string | undefined;
}

/** Programs are started without the node's environment, except for its proxy variables. */
export const buildEnv = ({ proxy }: BuildContext): NodeJS.ProcessEnv => ({
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => /^(https?|no)_proxy$/i.test(name))),
  ...(proxy ? { http_proxy: proxy, https_proxy: proxy } : {}),
  PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
  LC_ALL: 'C.UTF-8',
  DEBIAN_FRONTEND: 'noninteractive',
});
