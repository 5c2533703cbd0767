/** Pressure stall fields in the status of a running guest. They are absent without cgroup v2. */
import { Type } from '../../schema/types.ts';

const Percent = () => Type.Optional(Type.Number({ description: 'Percent of the last ten seconds.' }));

export const pressureFields = {
  pressurecpusome: Percent(),
  pressurecpufull: Percent(),
  pressureiosome: Percent(),
  pressureiofull: Percent(),
  pressurememorysome: Percent(),
  pressurememoryfull: Percent(),
};
