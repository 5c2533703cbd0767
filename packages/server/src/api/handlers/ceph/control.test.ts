import { cephRestart, cephStart } from '@ryokan/api/methods/ceph/control.ts';
import { afterEach, expect, it, vi } from 'vitest';
import * as units from '../../../ceph/daemons/units.ts';
import * as backends from '../../../ceph/osd/backends.ts';
import { labBackend } from '../../../ceph/osd/lab-backend.ts';
import * as control from '../../../ceph/safety/control.ts';
import { managedNode } from '../../../ceph/testing/ceph-testbed.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { HandlerTable } from '../../handler-table.ts';
import { cephControlHandlers } from './control.ts';

afterEach(() => vi.restoreAllMocks());

it.each([cephStart.id, cephRestart.id])(
  '%s warns about the inactive OSD of a reinstalled node',
  async (id) => {
    vi.spyOn(control, 'selectDaemons').mockReturnValue([]);
    vi.spyOn(units, 'localDaemons').mockReturnValue([]);
    vi.spyOn(backends, 'backendOf').mockReturnValue({
      ...labBackend,
      list: async () => [{ id: 3, uuid: '', clusterFsid: 'one', devices: {} }],
    });
    const table = new HandlerTable();
    cephControlHandlers(table, testServices(await managedNode()));
    const entry = table.get(id);
    if (entry?.kind !== 'task') throw new Error('no handler');
    const warn = vi.fn();
    await entry.handler.run({ node: 'a' }, testTask({ warn }));
    expect(String(warn.mock.lastCall)).toContain('no folder on this node: osd.3');
  },
);
