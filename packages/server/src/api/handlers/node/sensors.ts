/** Handlers for the UPS and the temperature sensors of the node. */
import { nodeTemperatures, nodeUps } from '@ryokan/api/methods/node/sensors.ts';
import { readTemperatures } from '../../../host/hardware/temperatures.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function sensorHandlers(table: HandlerTable, services: DaemonServices): void {
  table.on(nodeUps, () => services.ups.status());
  // Requests share a read, so that a device that hangs cannot occupy all I/O threads.
  let reading: ReturnType<typeof readTemperatures> | undefined;
  table.on(nodeTemperatures, () => {
    reading ??= readTemperatures().finally(() => {
      reading = undefined;
    });
    return reading;
  });
}
