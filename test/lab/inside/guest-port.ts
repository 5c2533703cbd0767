/**
 * Connects a guest's network device using the production code. Usage:
 * `node guest-port.mjs <device> <settings as JSON>`.
 */
import { configureTap, type TapSettings } from '../../../packages/server/src/network/tap.ts';

const [name = '', settings = '{}'] = process.argv.slice(2);
await configureTap(name, JSON.parse(settings) as TapSettings);
