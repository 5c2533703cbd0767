/** Starts the parts of the daemon in order and stops them in reverse order. */
import type { Logger } from '../host/log.ts';

export interface BackgroundService {
  /** Identifies the service in the log. */
  readonly name: string;
  /** Omitted if the resource is already open once it has been constructed. */
  start?(): void | Promise<void>;
  /** Omitted for a step that leaves nothing running. Never called if `start` failed. */
  stop?(): void | Promise<void>;
}

export type Stop = () => void | Promise<void>;

/**
 * Starts the services one at a time and returns a function that stops them in reverse order. If a service
 * fails to start, stops the services that were already started and rejects with the start error.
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

/** Wraps a component that has `open` and `close` methods as a service. */
export const fromComponent = (
  name: string,
  component: { open(): void | Promise<void>; close(): void | Promise<void> },
): BackgroundService => ({ name, start: () => component.open(), stop: () => component.close() });

/** Wraps a start function as a service. The start function must return a function that stops the work. */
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
