/** Starts the parts of the daemon in order and stops them in reverse order. */
import type { Logger } from '../host/log.ts';

export interface BackgroundService {
  /** Identifies the service in the log. */
  readonly name: string;
  /** Omitted for a resource that was opened when it was created. */
  start?(): void | Promise<void>;
  /** Omitted for a step that leaves nothing running. Never called if `start` failed. */
  stop?(): void | Promise<void>;
}

export type Stop = () => void | Promise<void>;

/**
 * Starts each service after the previous one has started, and returns a function that stops them in reverse
 * order. If a service fails to start, stops those before it and rejects with its error.
 */
export async function startServices(
  services: readonly BackgroundService[],
  log: Logger,
): Promise<() => Promise<void>> {
  const started: BackgroundService[] = [];
  const stopAll = async () => {
    for (const service of started.splice(0).reverse()) {
      try {
        await service.stop?.();
      } catch (error) {
        // Continue, so that the databases are still closed and a start error is not hidden.
        log.error({ err: error, service: service.name }, 'a service could not be stopped');
      }
    }
  };
  try {
    for (const service of services) {
      await service.start?.();
      started.push(service);
    }
  } catch (error) {
    await stopAll();
    throw error;
  }
  return stopAll;
}

/** Returns the service for a component with `open` and `close` methods. */
export const fromComponent = (
  name: string,
  component: { open(): void | Promise<void>; close(): void | Promise<void> },
): BackgroundService => ({ name, start: () => component.open(), stop: () => component.close() });

/** Returns the service for a function that starts some work and returns the function that stops it. */
export function fromStarter(name: string, start: () => Stop | Promise<Stop>): BackgroundService {
  let stop: Stop | undefined;
  return {
    name,
    async start() {
      stop = await start();
    },
    stop: () => stop?.(),
  };
}
