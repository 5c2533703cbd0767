/** Registers handlers that work on one kind of SDN object. */
import type { Method, ParamsOf } from '@ryokan/api/method.ts';
import type { KindName } from '../../../network/sdn/config/kinds.ts';
import type { Services } from '../../../node/services.ts';
import type { Call, HandlerTable, Reply } from '../../handler-table.ts';
import type { sdnObjects } from './objects.ts';

export type SdnObjects = ReturnType<typeof sdnObjects>;

export const loadObjects = async (services: Services, call: Call, kind: KindName): Promise<SdnObjects> =>
  (await import('./objects.ts')).sdnObjects(services, call, kind);

export function collection(table: HandlerTable, services: Services, kind: KindName) {
  return <M extends Method>(
    method: M,
    handle: (objects: SdnObjects, params: ParamsOf<M>, call: Call) => Reply | Promise<Reply>,
  ): void =>
    table.on(
      method,
      async (params, call): Promise<Reply> => handle(await loadObjects(services, call, kind), params, call),
    );
}
