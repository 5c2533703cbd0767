import { mergeConfig } from 'vitest/config';
import integration from './vitest.integration.config.ts';

/** The long soak; the integration suite has a short one. `./ryokan test soak` runs it. */
const config = mergeConfig(integration, {
  test: { env: { RYOKAN_SOAK_SECONDS: process.env.RYOKAN_SOAK_SECONDS ?? '1800' } },
});
config.test = { ...config.test, include: ['test/stress/soak/**/*.test.ts'] };
export default config;
